### Messages of `ops/fen/src/connect`.

cli-connect-cannot-start-thread = 无法启动线程：{ $error }
cli-connect-free-space-on-disk-that-fen-cluster = 请在 `fen cluster status` 指出的磁盘上腾出空间，然后用相同的编号重新发送
cli-connect-check-that-cluster-is-running = 请检查：集群是否在运行，地址是否为客户端地址，证书是否属于该集群
cli-connect-specify-directory-that-contains-authority-pem = 请指定存放 authority.pem、client.pem 和 client.key 的文件夹
cli-connect-no-node-responded = { $nodes } 的节点在 { $seconds } 秒内都没有应答；最后的原因：{ $reason }
