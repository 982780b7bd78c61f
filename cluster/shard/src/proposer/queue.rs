//! The proposer's two queues: one for clients' commands, one for the steps of cross-shard transfers in flight.
//!
//! A step completes work that was already admitted. If steps waited behind all new commands, an overloaded shard
//! would delay them beyond their timeout, and the retries of the waiting clients would keep it overloaded.
//!
//! **Invariant.** While both queues have commands, steps get [`CROSS_SHARD_STEP_WEIGHT`] bytes of the log for each
//! byte of clients' commands, so neither queue starves. Each queue is served in order.

use tokio::sync::mpsc;

/// The log bytes that steps get for each byte of clients' commands. The steps of a transfer take 1.4 times the
/// bytes of the command that starts it. The margin is for shards that receive more transfers than they send.
const CROSS_SHARD_STEP_WEIGHT: usize = 4;
/// The fixed cost of a command, in bytes.
const COMMAND_OVERHEAD_BYTES: usize = 128;

/// The receiving ends of both queues. See the module documentation.
pub(super) struct CommandQueues<T> {
    client_commands: mpsc::Receiver<T>,
    cross_shard_steps: mpsc::Receiver<T>,
    command_size_fn: fn(&T) -> usize,
    /// The weighted bytes taken from each queue since one of them was last empty.
    client_bytes_dequeued: usize,
    step_bytes_dequeued: usize,
}

impl<T> CommandQueues<T> {
    pub(super) fn new(
        client_commands: mpsc::Receiver<T>,
        cross_shard_steps: mpsc::Receiver<T>,
        command_size_fn: fn(&T) -> usize,
    ) -> Self {
        Self {
            client_commands,
            cross_shard_steps,
            command_size_fn,
            client_bytes_dequeued: 0,
            step_bytes_dequeued: 0,
        }
    }

    /// Returns the number of clients' commands.
    pub(super) fn client_command_count(&self) -> usize {
        self.client_commands.len()
    }

    /// Takes the next command, if there is one.
    pub(super) fn try_recv(&mut self) -> Option<T> {
        if self.client_commands.is_empty() || self.cross_shard_steps.is_empty() {
            (self.client_bytes_dequeued, self.step_bytes_dequeued) = (0, 0);
            return self.cross_shard_steps.try_recv().or_else(|_| self.client_commands.try_recv()).ok();
        }
        let (queue, bytes, weight) = if self.step_bytes_dequeued <= self.client_bytes_dequeued {
            (&mut self.cross_shard_steps, &mut self.step_bytes_dequeued, 1)
        } else {
            (&mut self.client_commands, &mut self.client_bytes_dequeued, CROSS_SHARD_STEP_WEIGHT)
        };
        let command = queue.try_recv().ok()?;
        *bytes += ((self.command_size_fn)(&command) + COMMAND_OVERHEAD_BYTES) * weight;
        Some(command)
    }

    /// Waits for the next command. Returns `None` once both queues are closed. Cancel safe.
    pub(super) async fn recv(&mut self) -> Option<T> {
        if let Some(command) = self.try_recv() {
            return Some(command);
        }
        tokio::select! {
            biased;
            Some(step) = self.cross_shard_steps.recv() => Some(step),
            Some(command) = self.client_commands.recv() => Some(command),
            else => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Queues clients' commands and then steps with these sizes, and returns the order in which they are taken.
    fn dequeue_order(client_sizes: &[usize], step_sizes: &[usize]) -> String {
        let fill = |label: char, sizes: &[usize]| {
            let (sender, receiver) = mpsc::channel(16);
            for size in sizes {
                sender.try_send((label, *size)).unwrap();
            }
            receiver
        };
        let mut queues =
            CommandQueues::new(fill('c', client_sizes), fill('s', step_sizes), |(_, size)| *size);
        std::iter::from_fn(|| queues.try_recv()).map(|(label, _)| label).collect()
    }

    #[test]
    fn steps_overtake_a_backlog_of_clients() {
        assert_eq!(dequeue_order(&[1 << 20; 4], &[4_096; 6]), "scsssssccc");
    }

    #[test]
    fn a_backlog_of_steps_does_not_starve_clients() {
        assert_eq!(dequeue_order(&[4_096; 3], &[4_096; 12]), "scsssscsssscsss");
    }
}
