// Package cluster connects the processes of a Weir cluster. It knows nodes but not jobs, and carries opaque bytes.
//
//   - Log is the replicated Raft log of the job managers, built on hashicorp/raft. It takes the place of ZooKeeper in
//     Flink's high availability. Machines lets several state machines share it.
//   - Port is the one authenticated listener of a process, which all kinds of internal connections share.
//   - Keys has a process's cluster secret and TLS certificates, and Authority creates and rotates them.
//
// Concurrency: a Log's methods may be called from any goroutine. The Applier is called on Raft's own goroutine, one
// entry at a time.
//
// Durability: an entry is applied only after it is fsynced on a majority of the voters (one, for a single node).
package cluster
