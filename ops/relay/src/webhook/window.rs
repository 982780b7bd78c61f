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
    remaining: usize,
    position: String,
    /// When the page was received from the cluster, if it reached the end of the feed.
    caught_up_at: Option<SystemTime>,
}

/// The window of in-flight events. See the module documentation.
#[derive(Default)]
pub(crate) struct DeliveryWindow {
    pages: VecDeque<InFlightPage>,
    /// The number of the first page.
    first: usize,
    waiting: VecDeque<(usize, Arc<RelayEvent>)>,
    in_flight: usize,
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
        self.waiting.is_empty() && self.in_flight < IN_FLIGHT_EVENTS_MAX
    }

    /// Adds a page to the window.
    pub(crate) fn push_page(&mut self, page: EventPage) {
        let number = self.first + self.pages.len();
        let caught_up_at = page.is_end.then_some(page.received_at);
        self.pages.push_back(InFlightPage {
            remaining: page.events.len(),
            position: page.position,
            caught_up_at,
        });
        self.waiting.extend(page.events.into_iter().map(|event| (number, Arc::new(event))));
    }

    /// Returns the next event to send and the number of its page.
    pub(crate) fn next(&mut self) -> Option<(usize, Arc<RelayEvent>)> {
        let next = self.waiting.pop_front();
        self.in_flight += usize::from(next.is_some());
        next
    }

    /// Records that an event of this page was delivered or dead-lettered.
    pub(crate) fn mark_done(&mut self, page: usize) {
        self.in_flight -= 1;
        if let Some(page) = self.pages.get_mut(page - self.first) {
            page.remaining -= 1;
        }
    }

    /// Drops the leading completed pages and returns the new position, if it advanced.
    pub(crate) fn drain_completed_pages(&mut self) -> Option<DeliveryPosition> {
        let mut done = None;
        while let Some(page) = self.pages.pop_front_if(|page| page.remaining == 0) {
            self.first += 1;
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
            time: 0,
            body: String::new(),
        };
        let events = ids.iter().map(event).collect();
        EventPage { events, position: position.to_owned(), is_end: false, received_at: SystemTime::now() }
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
