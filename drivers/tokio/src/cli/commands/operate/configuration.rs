//! `config …`: shows and validates the settings, and prints a template.

use bitcraps_host::config::{Choice, LoadedSettings, Overrides, Problems, Settings};
use bitcraps_tokio_node::backup::target;
use bitcraps_tokio_node::plugin;
use clap::Command;
use serde::Serialize;
use serde_json::json;

use super::backup::target_warning;
use crate::cli::args::{Cli, ConfigCommand};
use crate::cli::environment::variables;
use crate::cli::output::{Output, aside};

#[derive(Serialize)]
struct SettingsView {
    settings: Vec<Choice>,
    problems: Vec<String>,
    warnings: Vec<String>,
}

pub(crate) fn run(command: ConfigCommand, flags: Overrides, output: Output) -> anyhow::Result<()> {
    match command {
        ConfigCommand::Show => show(flags, output),
        ConfigCommand::Check => {
            let LoadedSettings { settings: config, ignored, .. } =
                Settings::load(flags, variables())?;
            for warning in ignored.into_iter().chain(target_warning(&config, None)) {
                aside(&format!("warning: {warning}"));
            }
            let problems = plugin::missing_programs(&config);
            if !problems.is_empty() {
                return Err(Problems { problems }.into());
            }
            // Credentials may be in the environment of the node alone.
            if config.backup.value.is_none() {
                target::check(&config)?;
            }
            output.answer(&json!({ "ok": true }), || "the configuration is valid".into())
        }
        ConfigCommand::Template => {
            let text = template();
            output.answer(&text, || text.trim_end().to_owned())
        }
    }
}

/// Shows the effective settings, even if they are invalid: that is when users need them.
fn show(flags: Overrides, output: Output) -> anyhow::Result<()> {
    let (loaded, settings) = Settings::explain(flags, variables());
    let (problems, warnings) = match &loaded {
        Ok(LoadedSettings { settings: config, ignored, .. }) => {
            (Vec::new(), ignored.iter().cloned().chain(target_warning(config, None)).collect())
        }
        Err(Problems { problems }) => (problems.clone(), Vec::new()),
    };
    let view = SettingsView { settings, problems, warnings };
    output.answer(&view, || {
        let longest = |text: fn(&Choice) -> &str| {
            view.settings.iter().map(|it| text(it).chars().count()).max().unwrap_or_default()
        };
        let (name, value) = (longest(|it| &it.name), longest(|it| &it.value).min(40));
        let line = |it: &Choice| {
            // Paths on Windows have backslashes.
            let text = it.value.escape_debug().to_string().replace(r"\\", r"\");
            format!("{:<name$}  {text:<value$}  {}", it.name, it.origin)
        };
        view.settings.iter().map(line).collect::<Vec<_>>().join("\n")
    })?;
    for warning in &view.warnings {
        aside(&format!("warning: {warning}"));
    }
    loaded?;
    Ok(())
}

/// Returns a configuration file with every setting at its default, commented from `--help`.
fn template() -> String {
    let mut text =
        "# BitCraps node configuration. Each #name line shows a default: remove the # to \
                    change it.\n# Validate this file with `bitcraps config check`.\n"
            .to_owned();
    let flags = Overrides::without_data_dir();
    let (_, defaults) = Settings::explain(flags, []);
    let command = Cli::definition();
    let node = command.find_subcommand("node").expect("`node` is a subcommand");
    for choice in defaults {
        let Some(help) = help(node, &choice.name).or_else(|| help(&command, &choice.name)) else {
            continue;
        };
        let value = match (choice.is_list, choice.value.is_empty()) {
            (true, _) => "[]".to_owned(),
            // `false` stands for an unset value.
            (false, true) => "false".to_owned(),
            (false, false) => format!("{:?}", choice.value),
        };
        text.push_str(&format!("\n{help}\n#{} = {value}\n", choice.name));
    }
    text + PLUGINS
}

/// The template's section on plugins, which have no flag. TOML tables must come last.
const PLUGINS: &str = "
# A plugin is a program that the node runs in plugins/NAME under the data directory. It receives
# each event as a JSON line, and an API socket limited to its rights: read, chat and play. play
# requires a budget, the most chips it may lose. Add one section per plugin, after other settings.
#[[plugin]]
#name = \"ledger\"
#run = [\"python3\", \"ledger.py\"]
#rights = [\"read\"]
#enabled = false
";

/// Returns a flag's help text as TOML comments.
fn help(command: &Command, name: &str) -> Option<String> {
    // These two locate the file, so they cannot be set in it.
    if matches!(name, "data_dir" | "config") {
        return None;
    }
    let flag = command.get_arguments().find(|flag| flag.get_id() == name)?;
    let help = flag.get_help()?.to_string();
    let help = help.split(" [env: ").next().unwrap_or_default();
    let mut lines = vec![String::from("#")];
    for word in help.split_whitespace() {
        let line = lines.last_mut().expect("`lines` is never empty");
        if line.len() + word.len() > 100 {
            lines.push(format!("# {word}"));
        } else {
            line.push(' ');
            line.push_str(word);
        }
    }
    Some(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn template_covers_every_setting_with_its_default() {
        let template = template();
        let all: String = template
            .lines()
            .map(|line| {
                let setting = line.strip_prefix('#').filter(|rest| !rest.starts_with(' '));
                format!("{}\n", setting.unwrap_or(line))
            })
            .collect();
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("bitcraps.toml"), &all).unwrap();
        let there = || Overrides::in_dir(directory.path());
        let (loaded, settings) = Settings::explain(there(), []);
        let loaded = loaded.unwrap_or_else(|problems| panic!("{problems}\n{all}")).settings;
        let in_file = settings.iter().filter(|it| it.origin.ends_with("bitcraps.toml")).count();
        assert_eq!(in_file, settings.len() - 2, "{template}");

        std::fs::remove_file(directory.path().join("bitcraps.toml")).unwrap();
        let default = Settings::load(there(), []).unwrap().settings;
        assert_eq!(loaded.listen.value, default.listen.value);
        assert_eq!(
            (loaded.web_url.value, loaded.log.value),
            (default.web_url.value, default.log.value)
        );
    }
}
