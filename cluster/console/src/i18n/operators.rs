//! Text of the cluster pages for operators.

use super::words;

words! {
    /// Cluster pages for operators.
    Operators {
        overview: "Overview",
        nodes: "Nodes and shards",
        events: "Events",

        healthy: "Healthy: every shard can commit, and payments are being processed.",
        disk_is_filling: "Payments are being processed, but a disk will soon be full at the last hour's growth rate. \
             Free disk space or move its shards to another node.",
        needs_attention: "Needs attention",
        in_progress: "In progress",
        not_bootstrapped: "This node does not belong to a cluster. Run fen cluster status to see whether to bootstrap \
             the cluster or replace the node.",
        access_open: "Access is open: every authenticated user has all permissions. Use fen access grant to start \
             restricting access.",
        access_monitored: "Access is monitored: calls without a grant are logged but still executed. Run fen access \
             close to enforce grants.",
        upgrade: "Activate",

        can_commit: "Shards that can commit",
        failures_tolerated: "Further node failures tolerated",
        unavailable: "unavailable",
        transfers: "Transfers per second",
        p99: "p99 latency of payments",
        disk: "Days until a disk is full",
        over_a_year: "over a year",
        certificates: "Days until a certificate expires",
        clocks: "Largest clock offset",
        backup: "Last backup",
        backup_none: "none recorded",
        backup_verified: "verified",
        backup_unverified: "not verified",
        unknown: "not known yet",
        transfers_hour: "Transfers per second in the last hour (UTC)",
        p99_hour: "p99 latency of payments in the last hour, ms (UTC)",

        local_ledger: "This is a local ledger: there are no nodes to manage.",
        business_date: "Business date",
        closed_through: "Closed through",
        files_open: "Unfinished payment files",

        node: "Node",
        state: "State",
        up: "up",
        unresponsive: "not responding",
        leads: "Leads",
        release: "Release",
        memory: "Memory",
        disk_free: "Disk free",
        clock: "Clock",
        certificate: "Certificate",
        addresses: "Client and peer addresses",
        days: "days",

        shards: "Shards",
        shard: "Shard",
        leader: "Leader",
        no_leader: "nobody",
        replicas: "Members",
        lag: "Largest lag in entries",
        entries: "Log entries",
        slots: "Slots of 4096",
        stopped: "cannot commit",

        capacity: "Capacity planning",
        capacity_help: "Projected from the last hour, at {} transfers a day. For other volumes, run fen cost \
             --payments-per-day.",
        cpus: "CPUs in use",
        disk_per_day: "Disk growth per day",
        disk_full_on: "Disk full on",

        memory_hour: "Memory in the last hour, MiB (UTC)",
        entries_hour: "Log entries applied per second in the last hour (UTC)",
        lag_hour: "Largest replica lag in the last hour, entries (UTC)",

        change: "Change",
        changes_help: "The cluster applies changes automatically. This page shows their progress.",
        drain: "Drain a node",
        drain_help: "Transfers the leadership of its shards to other nodes. Do this before you stop a machine.",
        drained: "Node {} no longer leads any shard. Transferred: {}.",
        nothing: "nothing",
        no_such_node: "Node {} is not responding, so it leads no shard.",
        transfer: "Transfer leadership",
        transfer_to: "To node",
        transferred: "Node {} is taking over the leadership of {}.",
        move_replica: "Move a replica",
        from_node: "From node",
        moved: "The replica of shard {} is moving from node {} to node {}.",
        add_shard: "Add a shard",
        add_shard_help: "The new shard takes over half of another shard's customers. They can read but not pay while \
             their data is copied.",
        on_nodes: "On nodes",
        from_shard: "Source shard",
        from_largest: "the one with the most customers",
        shard_added: "Shard {} is being added.",
        add_node: "Add a node",
        add_node_help: "The node must already be running, with the cluster id and a node id that has never been used.",
        node_id: "Id",
        peer_address: "Peer address",
        client_address: "Client address",
        node_added: "Node {} is joining the cluster.",
        remove_node: "Remove a node permanently",
        remove_node_help: "The node transfers all its data, and its id is never reused. Keep it running until no \
             change is in progress.",
        confirm_removal: "Yes, remove permanently",
        node_removed: "Node {} is leaving the cluster. Stop it once no change is in progress.",
        upgraded: "The newest version that all nodes support is being activated.",

        events_since: "Events since each node started, newest first, in UTC.",
        when: "When",
        kind: "Kind",
        description: "What",
        observed_by: "Observed by node",
        all: "all",
        leaders: "leader changes",
        peers: "nodes down and recovered",
        rejections: "refusals",
        operator_commands: "operators' orders",
        events_restricted: "Only operators and auditors can view events.",
    }
}
