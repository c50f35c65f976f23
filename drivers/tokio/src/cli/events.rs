//! Classification of node events for the commands that follow a table.

/// A pattern for the events that do not change any table.
///
/// A macro, so that the matches that use it stay exhaustive.
macro_rules! non_table_event {
    () => {
        EventView::PeerUp { .. }
            | EventView::PeerDown { .. }
            | EventView::Misbehaved { .. }
            | EventView::Suspicious { .. }
            | EventView::Evidence { .. }
            | EventView::Entered { .. }
            | EventView::Done { .. }
            | EventView::Failed { .. }
            | EventView::KeyProposed { .. }
            | EventView::KeyChanged { .. }
            | EventView::LeftOut {}
            | EventView::Abstains { .. }
            | EventView::Delivered { .. }
            | EventView::Undelivered { .. }
    };
}
pub(super) use non_table_event;
