//! Tests which cursors a list accepts.

use super::*;
use proptest::prelude::*;
use zkpnet_ledger::{CircuitId, Labels, TaskStatus, UnixMillis};

fn labels(all: &[(&str, &str)]) -> Labels {
    let mut labels = Labels::default();
    all.iter().for_each(|(name, value)| labels.insert(name, value).unwrap());
    labels
}

fn filters() -> Vec<TaskFilter> {
    vec![
        TaskFilter::default(),
        TaskFilter { status: Some(TaskStatus::Pending), ..TaskFilter::default() },
        TaskFilter { circuit: Some(CircuitId::new("pending").unwrap()), ..TaskFilter::default() },
        TaskFilter { since: Some(UnixMillis(0)), ..TaskFilter::default() },
        TaskFilter { until: Some(UnixMillis(0)), ..TaskFilter::default() },
        TaskFilter { labels: labels(&[("a", "b")]), ..TaskFilter::default() },
        TaskFilter { labels: labels(&[("a", "b"), ("c", "")]), ..TaskFilter::default() },
    ]
}

fn position() -> impl Strategy<Value = ListPosition> {
    (prop::option::of(1..i64::MAX), any::<u64>())
        .prop_map(|(epoch, sequence)| ListPosition { epoch, sequence: Some(sequence) })
}

proptest! {
    #[test]
    fn a_cursor_is_good_for_its_own_filters_only(
        before in position(),
        own in 0_usize..4,
        other in 0_usize..4,
    ) {
        let filters = filters();
        let text = encode(before, &filters[own]);
        prop_assert_eq!(decode(&text, &filters[other]).ok(), (own == other).then_some(before));
    }

    #[test]
    fn a_changed_character_is_noticed(
        before in position(),
        position in 0_usize..34,
        to in "[A-Za-z0-9_-]",
    ) {
        let text = encode(before, &TaskFilter::default());
        let mut changed = text.clone();
        changed.replace_range(position..=position, &to);
        prop_assume!(changed != text);
        prop_assert_eq!(decode(&changed, &TaskFilter::default()), Err(CursorError));
    }

    #[test]
    fn no_text_makes_it_panic(text: String) {
        prop_assert!(decode(&text, &TaskFilter::default()).is_err());
    }
}

#[test]
fn a_cut_or_padded_cursor_is_refused() {
    let text = encode(ListPosition { epoch: None, sequence: Some(7) }, &TaskFilter::default());
    assert!(decode(&text[..text.len() - 1], &TaskFilter::default()).is_err());
    assert!(decode(&format!("{text}="), &TaskFilter::default()).is_err());
    assert!(decode("", &TaskFilter::default()).is_err());
}
