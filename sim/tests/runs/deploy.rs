//! Tests the manifests in `deploy/`: their commands work, the Job and the Dockerfile agree, and the
//! shards of a swarm merge to the same result as a single run. The image is not built.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

use crate::shell::Shell;

fn sim(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_bitcraps-sim")).args(arguments).output().expect("it runs")
}

fn text(name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy").join(name);
    std::fs::read_to_string(path).expect("the file is there")
}

fn read(name: &str) -> Value {
    serde_norway::from_str(&text(name)).expect("the manifest is YAML")
}

/// Returns the arguments of each instruction of one kind in the Dockerfile.
fn instructions(kind: &str) -> Vec<String> {
    let dockerfile = text("Dockerfile").replace("\\\n", " ");
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    dockerfile.lines().filter_map(|line| line.strip_prefix(kind)).map(words).collect()
}

/// Runs the command of a manifest with a shard number and a few seeds.
fn works(arguments: &[String], index: &str, directory: &Path) {
    let arguments: Vec<String> = arguments
        .iter()
        .map(|argument| {
            let argument = argument.replace("$(JOB_COMPLETION_INDEX)", index);
            match argument.split_once('=') {
                Some(("--seeds", _)) => "--seeds=1..2".to_owned(),
                Some(("--json", _)) => format!("--json={}", directory.join("out.jsonl").display()),
                Some(("--keep", _)) => format!("--keep={}", directory.display()),
                _ => argument,
            }
        })
        .collect();
    let output = sim(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {said}");
    let reports =
        bitcraps_sim::swarm::read_reports(&directory.join("out.jsonl")).expect("it is written");
    assert_eq!(reports.iter().map(|report| report.config.seed).collect::<Vec<_>>(), [1]);
}

#[test]
fn the_dockerfile_builds_the_image_that_the_job_runs() {
    let job = read("kubernetes.yaml");
    let pod = &job["spec"]["template"]["spec"];
    let container = &pod["containers"][0];
    let build = format!("-f sim/deploy/Dockerfile -t {} .", container["image"].as_str().unwrap());
    assert!(text("Dockerfile").contains(&build) && text("kubernetes.yaml").contains(&build));
    // With the tag `latest`, the default is to pull the image from a registry.
    assert_eq!(container["imagePullPolicy"], "IfNotPresent");

    let program = container["command"][0].as_str().unwrap();
    assert_eq!(Path::new(env!("CARGO_BIN_EXE_bitcraps-sim")).file_stem().unwrap(), program);
    assert_eq!(instructions("ENTRYPOINT"), [format!("[\"/usr/local/bin/{program}\"]")]);
    let security = &pod["securityContext"];
    let (user, group) = (&security["runAsUser"], &security["runAsGroup"]);
    assert_eq!(instructions("USER"), [format!("{user}:{group}")]);
    assert_eq!(&security["fsGroup"], group);

    let volume = container["volumeMounts"][0]["mountPath"].as_str().unwrap();
    assert_eq!(instructions("VOLUME"), [volume]);
    let steps = [
        format!("cargo build --release --locked --package {}", env!("CARGO_PKG_NAME")),
        format!("install -D -t /image/usr/local/bin target/release/{program}"),
        format!("install -d -m 0700 -o {user} -g {group} /image{volume}"),
    ];
    assert_eq!(instructions("RUN"), [steps.join(" && ")]);
    let copied = [
        ". .",
        &format!("--from=build --chown={user}:{group} /image{volume} {volume}"),
        "--from=build /image/usr/local/bin/ /usr/local/bin/",
    ];
    assert_eq!(instructions("COPY"), copied);

    // The root file system is read-only, so all output must go to the volume.
    let arguments: Vec<String> = serde_json::from_value(container["args"].clone()).unwrap();
    for option in ["--json=", "--keep="] {
        let path = arguments.iter().find_map(|argument| argument.strip_prefix(option)).unwrap();
        assert!(Path::new(path).starts_with(volume), "{option}{path}");
    }
}

#[test]
fn the_image_is_built_with_the_toolchain_and_sources_of_the_workspace() {
    let toml = |name| text(name).parse::<toml::Table>().unwrap();
    let toolchain = toml("../../rust-toolchain.toml");
    let version = toolchain["toolchain"]["channel"].as_str().unwrap();
    assert_eq!(instructions("FROM")[0], format!("rust:{version}-slim-trixie AS build"));
    assert_eq!(instructions("ENV"), [format!("RUSTUP_TOOLCHAIN={version}")]);
    // Cargo reads the manifest of every member.
    let workspace = toml("../../Cargo.toml");
    let members = workspace["workspace"]["members"].as_array().unwrap();
    let members = members.iter().map(|member| member.as_str().unwrap());
    for needed in members.chain(["Cargo.toml", "Cargo.lock"]).map(Path::new) {
        for ignored in text("Dockerfile.dockerignore").lines() {
            assert!(!needed.starts_with(ignored), "{ignored} hides {}", needed.display());
        }
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_indexed_job_shares_all_seeds_out_and_does_not_retry_findings() {
    let job = read("kubernetes.yaml");
    assert_eq!((&job["apiVersion"], &job["kind"]), (&"batch/v1".into(), &"Job".into()));
    let spec = &job["spec"];
    assert_eq!(spec["completionMode"], "Indexed");
    assert_eq!(spec["template"]["spec"]["restartPolicy"], "Never");
    let rule = &spec["podFailurePolicy"]["rules"][0];
    let container = &spec["template"]["spec"]["containers"][0];
    assert_eq!(rule["action"], "FailIndex");
    assert_eq!(rule["onExitCodes"]["containerName"], container["name"]);
    assert_eq!(rule["onExitCodes"]["values"], serde_json::json!([2, 10, 11, 12, 13, 14]));
    assert_eq!(container["command"], serde_json::json!(["bitcraps-sim"]));
    let arguments: Vec<String> = serde_json::from_value(container["args"].clone()).unwrap();
    let shard = format!("--shard=$(JOB_COMPLETION_INDEX)/{}", spec["completions"]);
    assert!(arguments.contains(&shard), "{arguments:?}");
    works(&arguments, "1", tempfile::tempdir().unwrap().path());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_matrix_runs_every_shard_once() {
    let workflow = read("matrix.yaml");
    let job = &workflow["jobs"]["shard"];
    assert_eq!(job["strategy"]["fail-fast"], false);
    let shards = job["strategy"]["matrix"]["shard"].as_array().unwrap();
    assert_eq!(shards.len(), 8);
    let steps = job["steps"].as_array().unwrap();
    let script =
        steps.iter().filter_map(|step| step["run"].as_str()).find(|it| it.contains("swarm"));
    let line = script.unwrap().lines().find(|line| line.contains("swarm")).unwrap();
    let arguments = line.replace("${{ matrix.shard }}", "1").replace("$(( first + 99999 ))", "9");
    assert!(arguments.contains(&format!("--shard=1/{}", shards.len())), "{arguments}");
    let arguments: Vec<String> = arguments.split_whitespace().skip(1).map(str::to_owned).collect();
    let shell = Shell::new();
    works(&arguments, "1", &shell.path("."));

    // The merge notices the shard of seed 2, which has not run, and uploads its result.
    let steps = workflow["jobs"]["merge"]["steps"].as_array().unwrap();
    let mut scripts = steps.iter().filter_map(|step| step["run"].as_str());
    let merge = scripts.find_map(|it| it.strip_prefix("target/release/bitcraps-sim ")).unwrap();
    shell.expect(14, &merge.replace("shard-*.jsonl", "out.jsonl"));
    let uploaded = steps.last().unwrap()["with"]["path"].as_str().unwrap();
    assert!(shell.read(uploaded).contains("shard 2/8 of seeds 1..2 has no report"));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn shards_run_one_by_one_merge_to_the_same_result_as_one_run() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| -> PathBuf { directory.path().join(name) };
    let small = ["--nodes=4", "--byzantine=0", "--until=300ms", "--blocks=1", "--rolls=1"];
    let swarm = |shard: &str, file: &Path| {
        let (shard, file) = (format!("--shard={shard}"), format!("--json={}", file.display()));
        let keep = format!("--keep={}", directory.path().display());
        let fixed = ["swarm", "--profile=lan", "--seeds=1..8", &shard, &file, &keep];
        let arguments: Vec<&str> = fixed.into_iter().chain(small).collect();
        let output = sim(&arguments);
        assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stdout));
    };
    swarm("0/1", &path("whole"));
    let shards: Vec<PathBuf> = (0..4).map(|index| path(&format!("shard-{index}"))).collect();
    for (index, file) in shards.iter().enumerate() {
        swarm(&format!("{index}/4"), file);
    }
    let merge = |files: &[PathBuf]| {
        let files = files.iter().map(|file| file.display().to_string());
        let arguments: Vec<String> =
            ["merge".to_owned(), "--json".to_owned()].into_iter().chain(files).collect();
        sim(&arguments.iter().map(String::as_str).collect::<Vec<_>>()).stdout
    };
    assert_eq!(merge(&shards), merge(&[path("whole")]));
}
