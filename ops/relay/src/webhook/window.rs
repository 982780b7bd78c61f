//! The events that are in flight to an endpoint, in feed order.
//!
//! **Invariant.** The position never advances past the first event that is neither delivered nor
//! dead-lettered. No failure can therefore lose an event, and redelivery is limited to the contents of the
//! window.

use crate::event::RelayEvent;
use crate::feed::EventPage;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::SystemTime;

/// No further page is accepted while this many events are in flight.
const IN_FLIGHT_EVENTS_MAX: usize = 1_024;

/// A page with events still in flight.
struct InFlightPage {
    remaining_events: usize,
    position: String,
    /// When the page was received from the cluster, if it reached the end of the feed.
    caught_up_at: Option<SystemTime>,
}

/// The window of in-flight events. See the module documentation.
#[derive(Default)]
pub(crate) struct DeliveryWindow {
    pages: VecDeque<InFlightPage>,
    /// The number of the first page.
    first_page_number: usize,
    queued_events: VecDeque<(usize, Arc<RelayEvent>)>,
    in_flight_count: usize,
}

/// The position up to which all events have been handled.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct DeliveryPosition {
    pub(crate) position: String,
    pub(crate) caught_up_at: Option<SystemTime>,
}

impl DeliveryWindow {
    /// Returns whether the window can accept another page.
    pub(crate) fn has_capacity(&self) -> bool {
        self.queued_events.is_empty() && self.in_flight_count < IN_FLIGHT_EVENTS_MAX
    }

    /// Adds a page to the window.
    pub(crate) fn push_page(&mut self, page: EventPage) {
        let number = self.first_page_number + self.pages.len();
        let caught_up_at = page.is_end_of_feed.then_some(page.received_at);
        self.pages.push_back(InFlightPage {
            remaining_events: page.events.len(),
            position: page.end_position,
            caught_up_at,
        });
        self.queued_events.extend(page.events.into_iter().map(|event| (number, Arc::new(event))));
    }

    /// Returns the next event to send and the number of its page.
    pub(crate) fn next(&mut self) -> Option<(usize, Arc<RelayEvent>)> {
        let next = self.queued_events.pop_front();
        self.in_flight_count += usize::from(next.is_some());
        next
    }

    /// Records that an event of this page was delivered or dead-lettered.
    pub(crate) fn mark_done(&mut self, page: usize) {
        self.in_flight_count -= 1;
        if let Some(page) = self.pages.get_mut(page - self.first_page_number) {
            page.remaining_events -= 1;
        }
    }

    /// Drops the leading completed pages and returns the new position, if it advanced.
    pub(crate) fn drain_completed_pages(&mut self) -> Option<DeliveryPosition> {
        let mut done = None;
        while let Some(page) = self.pages.pop_front_if(|page| page.remaining_events == 0) {
            self.first_page_number += 1;
            done = Some(DeliveryPosition { position: page.position, caught_up_at: page.caught_up_at });
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_page(position: &str, ids: &[&str]) -> EventPage {
        let event = |id: &&str| RelayEvent {
            id: (*id).to_owned(),
            shard: 1,
            customer: 0,
            timestamp_ns: 0,
            body: String::new(),
        };
        let events = ids.iter().map(event).collect();
        EventPage {
            events,
            end_position: position.to_owned(),
            is_end_of_feed: false,
            received_at: SystemTime::now(),
        }
    }

    #[test]
    fn position_does_not_advance_past_an_undelivered_event() {
        let mut window = DeliveryWindow::default();
        window.push_page(sample_page("a", &["1", "2"]));
        window.push_page(sample_page("b", &["3"]));
        window.push_page(sample_page("c", &[]));
        let pages: Vec<usize> = std::iter::from_fn(|| window.next()).map(|(page, _)| page).collect();
        assert_eq!(pages, [0, 0, 1]);
        window.mark_done(1);
        window.mark_done(0);
        assert_eq!(window.drain_completed_pages(), None, "an event of the first page is still in flight");
        window.mark_done(0);
        assert_eq!(window.drain_completed_pages().unwrap().position, "c");
        assert!(window.has_capacity() && window.drain_completed_pages().is_none());
    }
}
