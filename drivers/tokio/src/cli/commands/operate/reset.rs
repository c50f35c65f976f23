//! `store reset`.

use bitcraps_store::data_dir::DataDir;

use crate::cli::output::{Output, quantity};
use crate::cli::restore::reset::reset;

pub(super) fn run(data_dir: &DataDir, dry_run: bool, output: Output) -> anyhow::Result<()> {
    let reset = reset(data_dir, dry_run)?;
    output.answer(&reset, || {
        let Some(aside) = &reset.aside else {
            return "this node has no stored chain; nothing was changed".into();
        };
        let what = match reset.blocks {
            0 => "this node's position in the chain".to_owned(),
            1 => "1 block".to_owned(),
            blocks => quantity(blocks, "block"),
        };
        if dry_run {
            return format!("would set aside {what} in {aside}");
        }
        format!(
            "set aside {what} in {aside}; your key is unchanged\nStart the node again. If you are \
             no longer in the game, use the host's link: bitcraps join LINK"
        )
    })
}
