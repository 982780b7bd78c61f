### Messages of `ops/fen/src/connect`.

cli-connect-cannot-start-thread = 无法启动线程：{ $error }
cli-connect-free-space-on-disk-that-fen-cluster = 请在 `fen cluster status` 指出的磁盘上腾出空间，然后用相同的编号重新发送
cli-connect-check-that-cluster-is-running = 请检查：集群是否在运行，地址是否为客户端地址，证书是否属于该集群
cli-connect-specify-directory-that-contains-authority-pem = 请指定存放 authority.pem、client.pem 和 client.key 的文件夹
cli-connect-no-node-responded = { $nodes } 的节点在 { $seconds } 秒内都没有应答；最后的原因：{ $reason }
cli-connect-request-did-not-complete = 请求在 { $seconds } 秒内未能完成：{ $reason }
cli-connect-restore-nodes-of-shard = 请用 `fen cluster status` 找出分片 { $shard } 中不可用的节点，重启节点或恢复其网络连接，然后重试
cli-connect-cluster-is-overloaded = 集群过载：请减少同时发送的请求，或稍后重试
cli-connect-feed-waits-for-shard = 警告：分片 { $shard } 不可用；变更流继续输出其他分片的变更，该分片的变更将在其恢复后补上
cli-connect-feed-resumes-shard = 分片 { $shard } 已恢复；变更流继续输出该分片的变更
