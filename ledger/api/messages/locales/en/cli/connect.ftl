### Messages of `ops/fen/src/connect`.

cli-connect-cannot-start-thread = cannot start a thread: { $error }
cli-connect-free-space-on-disk-that-fen-cluster = free space on the disk that `fen cluster status` reports, then retry the request with the same ids
cli-connect-check-that-cluster-is-running = check that the cluster is running, that this is its client address, and that the certificates belong to it
cli-connect-specify-directory-that-contains-authority-pem = specify the directory that contains authority.pem, client.pem and client.key
cli-connect-no-node-responded = no node of { $nodes } responded within { $seconds } s; last error: { $reason }
cli-connect-request-did-not-complete = the request did not complete within { $seconds } s: { $reason }
cli-connect-restore-nodes-of-shard = find the nodes of shard { $shard } that are down with `fen cluster status`, restart or reconnect them, then retry
cli-connect-cluster-is-overloaded = the cluster is overloaded: send fewer requests at a time, or retry later
cli-connect-feed-waits-for-shard = warning: shard { $shard } is unavailable; the feed continues without its changes until it is back
cli-connect-feed-resumes-shard = shard { $shard } is available again; the feed has resumed its changes
