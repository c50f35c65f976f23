//! Reads a CSV table of round-trip times between regions, as cloud providers publish it.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use bitcraps_api::user_file::{self, TEXT_BYTES};
use bitcraps_api::{saved_text, user_text};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use csv::StringRecord;

use super::{MAX_NAME_CHARS, MAX_REGIONS, MAX_ROUND_TRIP_US, Regions, check_name, key};

/// The round trip within a region, unless the matrix has it: that between two availability zones.
const LOCAL_ROUND_TRIP_US: u64 = 2_000;

/// The placeholders for a missing measurement, besides 0.
const BLANKS: [&str; 7] = ["", "-", "–", "—", "n/a", "na", "nan"];

const LAYOUT: &str = "the first row and the first column must name the regions";

/// Round-trip times between named regions. Some pairs may be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionMatrix {
    /// Those of the columns, and then those that have only a row.
    names: Vec<String>,
    /// By the regions of the row and of the column.
    round_trips_us: SortedMap<(usize, usize), u64>,
    path: Option<PathBuf>,
}

impl RegionMatrix {
    /// Reads a CSV file of at most 1 MiB.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let text = user_file::read_text(path, TEXT_BYTES)?;
        let matrix = Self::parse(&text).with_context(|| path.display().to_string())?;
        Ok(Self { path: Some(path.to_owned()), ..matrix })
    }

    /// Parses a table of milliseconds, whose first row and first column name the regions. Its cells
    /// are separated by commas, semicolons or tabs. Errors name the line.
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let text = saved_text::without_fence(text.trim_start_matches('\u{feff}'));
        let delimiter = delimiter(&text);
        let mut rows = rows(&text, delimiter);
        let header = rows.next().with_context(|| format!("it is empty: {LAYOUT}"))??;
        let mut matrix = Self::default();
        let columns = matrix.add_columns(&header).with_context(|| line(&header))?;
        let mut senders = SortedSet::new();
        for row in rows {
            let row = row?;
            let from = matrix.add_row(&row, &columns, delimiter).with_context(|| line(&row))?;
            ensure!(senders.insert(from), "{}: {} has two rows", line(&row), matrix.names[from]);
        }
        ensure!(!matrix.round_trips_us.is_empty(), "it has no round-trip time: {LAYOUT}");
        Ok(matrix)
    }

    /// Returns the file that it was read from.
    pub fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    pub(super) fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns the round trip between two regions. The opposite direction replaces a missing one.
    pub(super) fn round_trip_us(&self, from: usize, to: usize) -> anyhow::Result<u64> {
        let measured = |pair| self.round_trips_us.get(&pair).copied();
        match measured((from, to)).or_else(|| measured((to, from))) {
            Some(micros) => Ok(micros),
            None if from == to => Ok(LOCAL_ROUND_TRIP_US),
            None => bail!(
                "the matrix has no latency between {} and {}: add it, or choose other regions with \
                 --place",
                self.names[from],
                self.names[to]
            ),
        }
    }

    /// Returns the region of each column after the first; `None` for a column without a heading.
    fn add_columns(&mut self, header: &StringRecord) -> anyhow::Result<Vec<Option<usize>>> {
        let mut columns = Vec::new();
        for cell in header.iter().skip(1) {
            if cell.is_empty() {
                columns.push(None);
                continue;
            }
            let known = self.names.len();
            let region = self.add_region(cell).context(LAYOUT)?;
            ensure!(region == known, "{} has two columns", self.names[region]);
            columns.push(Some(region));
        }
        ensure!(!self.names.is_empty(), "{LAYOUT}, separated by commas, semicolons or tabs");
        Ok(columns)
    }

    /// Returns the region of the row.
    fn add_row(
        &mut self,
        row: &StringRecord,
        columns: &[Option<usize>],
        delimiter: u8,
    ) -> anyhow::Result<usize> {
        let from = self.add_region(&row[0]).context(LAYOUT)?;
        for (index, cell) in row.iter().skip(1).enumerate() {
            let Some(micros) = round_trip_us(cell, delimiter)? else { continue };
            let Some(to) = columns.get(index).copied().flatten() else {
                bail!(
                    "column {} has a value but no region: start the first row with a cell above \
                     the names, and write decimals with a dot",
                    index + 2
                );
            };
            self.round_trips_us.insert((from, to), micros);
        }
        Ok(from)
    }

    /// Returns the position of a region, and adds it if it is new.
    fn add_region(&mut self, cell: &str) -> anyhow::Result<usize> {
        let name = user_text::line(cell).split_whitespace().collect::<Vec<_>>().join(" ");
        check_name(&name)?;
        let wanted = key(&name);
        if let Some(index) = self.names.iter().position(|known| key(known) == wanted) {
            return Ok(index);
        }
        ensure!(self.names.len() < MAX_REGIONS, "a matrix has at most {MAX_REGIONS} regions");
        self.names.push(name);
        Ok(self.names.len() - 1)
    }
}

impl From<&Regions> for RegionMatrix {
    fn from(regions: &Regions) -> Self {
        let mut round_trips_us = SortedMap::new();
        for (from, row) in regions.round_trips_us.iter().enumerate() {
            round_trips_us.extend(row.iter().enumerate().map(|(to, micros)| ((from, to), *micros)));
        }
        Self { names: regions.names.clone(), round_trips_us, path: None }
    }
}

/// Returns the delimiter of the cells. Commas come last, because the other two leave them unquoted
/// in names and decimals.
fn delimiter(text: &str) -> u8 {
    let divides_header = |delimiter: &u8| {
        let header = rows(text, *delimiter).next().and_then(Result::ok);
        header.is_some_and(|cells| cells.iter().skip(1).any(|cell| !cell.is_empty()))
    };
    b"\t;".iter().copied().find(divides_header).unwrap_or(b',')
}

/// Returns the rows, without empty ones and the `sep=;` that programs write for Excel.
fn rows(text: &str, delimiter: u8) -> impl Iterator<Item = csv::Result<StringRecord>> {
    let reader = csv::ReaderBuilder::new()
        .delimiter(delimiter)
        .has_headers(false)
        .flexible(true)
        .trim(csv::Trim::All)
        .from_reader(text.as_bytes());
    let is_blank = |row: &StringRecord| row.iter().all(str::is_empty) || row[0].starts_with("sep=");
    reader.into_records().filter(move |row| !row.as_ref().is_ok_and(is_blank))
}

fn line(row: &StringRecord) -> String {
    format!("line {}", row.position().map_or(1, csv::Position::line))
}

/// Parses a cell. Returns `None` if it has no measurement.
fn round_trip_us(cell: &str, delimiter: u8) -> anyhow::Result<Option<u64>> {
    let lowercase = cell.to_lowercase();
    let number = lowercase.strip_suffix("ms").unwrap_or(&lowercase).trim();
    if BLANKS.contains(&number) {
        return Ok(None);
    }
    let shown = || cell.chars().take(MAX_NAME_CHARS).collect::<String>();
    let is_plain = number.chars().all(|symbol| matches!(symbol, '0'..='9' | '.' | ','));
    let (true, Ok(ms)) = (is_plain, number.replace(',', ".").parse::<f64>()) else {
        bail!("{:?} is not a round-trip time: write milliseconds, such as 70 or 70.5 ms", shown());
    };
    // Where decimals have a comma, spreadsheets separate cells with semicolons.
    let may_be_thousands = number.split_once(',').is_some_and(|(_, rest)| rest.len() == 3);
    ensure!(
        delimiter == b';' || !may_be_thousands,
        "the comma in {:?} may separate thousands: remove it, or write a dot",
        shown()
    );
    let micros = (ms * 1e3).round() as u64;
    ensure!(micros <= MAX_ROUND_TRIP_US, "{:?} is more than an hour", shown());
    Ok((micros > 0).then_some(micros))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the names and all round trips.
    fn parse(text: &str) -> anyhow::Result<(Vec<String>, Vec<u64>)> {
        let matrix = RegionMatrix::parse(text)?;
        let regions = || 0..matrix.names.len();
        let pairs = regions().flat_map(|from| regions().map(move |to| (from, to)));
        let round_trips = pairs.map(|(from, to)| matrix.round_trip_us(from, to));
        Ok((matrix.names.clone(), round_trips.collect::<anyhow::Result<_>>()?))
    }

    #[test]
    fn tables_as_they_are_published_or_saved_equal_the_plain_one() {
        let names = ["East US", "b", "c"].map(String::from).into();
        let plain = (names, [2, 70, 80, 70, 2, 9, 80, 9, 2].map(|ms| ms * 1_000).into());
        for text in [
            "Source,East US,b,c\nEast US,2,70,80\nb,70,2,9\nc,80,9,2\n",
            "\"To\\From\",\"East\nUS\",b,c\nc,80.00ms,9 MS,2ms\neast-us,-,70ms,80ms\nB,70,N/A,9",
            ",East US,b,c\nEast US,,70,80\nb,,,9\nc",
            ",East US,b\nb,70\nc,80,9",
            ",East US,b,c\nEast US,0,0,80\nb,70,0,9\nc,80,9,0",
            "\u{feff}sep=;\r\nms, p50;East US;b;c;;\r\n;;;;;\r\nEast US;;70,0;80,000;;\r\nb;;;9\r\n",
            "\n\tEast US\tb\tc\nEast\u{a0}US \t\t 70\u{a0}ms\t80.000\nb\t\t\t9\n\n",
            "```csv\n, East US , b, c,\nEast US, , 70, 80,\nb, , , \u{a0}9,\n```\n",
        ] {
            assert_eq!(parse(text).expect(text), plain, "{text}");
        }
    }

    #[test]
    fn errors_name_the_line_and_the_cause() {
        let wide = (0..=MAX_REGIONS).map(|index| format!(",r{index}")).collect::<String>();
        for (text, line, cause) in [
            ("\n", "it is empty", "must name the regions"),
            (",a,b\na\nb", "it has no round-trip time", "must name the regions"),
            ("Latencies\n,a,b\na,,5", "line 1", "separated by commas, semicolons or tabs"),
            ("0,70\n70,0", "line 1", "\"70\" is not a region's name: it needs a letter"),
            ("a,b\n0,70", "line 2", "\"0\" is not a region's name: it needs a letter"),
            (",a,A\na,1,2", "line 1", "a has two columns"),
            (",a,b\na,1,2\nA,1,2", "line 3", "a has two rows"),
            (",a,rest\na,1,2", "line 1", "that word means other nodes"),
            ("a,b\na,1,2", "line 2", "write decimals with a dot"),
            (",a,b\na,1,-2", "line 2", "such as 70 or 70.5 ms"),
            (",a,b\na,1,0.07s", "line 2", "such as 70 or 70.5 ms"),
            ("from,to,ms\na,b,70", "line 2", "such as 70 or 70.5 ms"),
            (",a,b\na,1,\"1,200\"", "line 2", "remove it, or write a dot"),
            (",a,b\na,1,3600001", "line 2", "is more than an hour"),
            (&wide, "line 1", "at most 256 regions"),
        ] {
            let error = format!("{:#}", parse(text).unwrap_err());
            assert!(error.starts_with(line) && error.ends_with(cause), "{text}: {error}");
        }
    }
}
