// Package job makes all decisions about one job: when and where an attempt starts and from which checkpoint, when
// epochs are taken and committed, what follows a failure, and how the job is changed or ended. It is the counterpart of
// Flink's JobMaster.
//
// A Driver has no I/O, clock or randomness of its own. Step takes an event, and returns the effects that the caller
// must carry out. The job manager does that with Raft, the object store and the network. The simulated cluster runs
// the same Driver against models of those. What all job managers must agree on is decided in jobmanager/fsm.
//
// # Terms
//
// An attempt is one execution of the job's plan, and an epoch is one try at a checkpoint. An epoch is complete when the
// Raft log and the journal have the hash of its manifest, and finished when the sinks have committed its output. A
// pipeline is the history of checkpoints that successive jobs of one name share, and its journal is a copy of that
// history in the checkpoint store. A handover replaces a running attempt with one that has other code, another plan or
// other nodes.
//
// # State machines
//
// The Driver (driver.go, events.go, options.go, status.go, shares.go) dispatches each event to four machines. The first
// file of each has its states and invariants.
//
//	deployment   starts and ends attempts       deployment.go, deploy.go, takeover.go, deployment_end.go
//	checkpoints  commits epochs in two phases   checkpoints.go, markers.go, pace.go, loading.go, stall.go
//	handover     rescales, upgrades and moves   handover.go, standby.go, successors.go, sinks.go, stall.go
//	failover     restarts a region or the job   failover.go, region_failover.go, relocation.go, restart.go,
//	                                            evacuation.go
//
// Smaller types support them:
//
//	env            the time, the job's records, and effects     env.go
//	stopper        stop, drain, suspend and cancel              stop.go, cancel.go
//	savepoints     the epochs that users request                savepoints.go
//	journal        when the journal is written                  journal.go
//	retention      deleting expired checkpoints                 retention.go
//	restorePoints  which checkpoint is restored                 restore_points.go
//	jobClock       the time for time filters                    clock.go
//	placer         which nodes are used                         placer.go, place.go, locality.go, versions.go
//	rebalancer     leaving drained nodes, and planned moves     rebalance.go
//	autoscaler     following the load                           scaling.go
//
// changes.go and state_outcomes.go check whether a new version of a job can restore a checkpoint.
//
// Each type writes only its own fields. Its struct begins with what it needs from the others, and New connects them. A
// machine sees another machine only through an interface with the methods that it uses. Calls are synchronous and may
// be reentrant: a step of the checkpoints can end the attempt, for example.
//
// Concurrency: a Driver is confined to one goroutine.
//
// Durability: none of its own. A new Driver continues from the records in the Raft log.
//
// # When a handover goes wrong
//
//   - A task manager does not respond for 2 minutes. The job continues unchanged.
//   - Build exits the process. A rescale calls Build again inside the running workers, so the job restarts.
//   - The final checkpoint fails, or the leader changes. If the job has already handed over its memory, it resumes from
//     the previous checkpoint. This does not count as a restart, and weir history has the reason. Otherwise the job
//     keeps running, and Weir tries another checkpoint a second later.
//   - The job fails during the handover. If the new attempt is prepared, it starts from the latest checkpoint. If not,
//     the job restarts unchanged, except that an upgrade still replaces the code.
//   - A drain cannot move a job. weir nodes drain is rejected if a job does not fit on the other task managers. For any
//     other obstacle, it prints the reason, as weir list does, and waits while the job retries.
//
// # When a region failover restarts the whole job
//
//   - The same two task managers lose their connection again within five minutes. The full restart lets the job avoid
//     one of them.
//   - The job does not fit on the remaining task managers.
//   - Region failovers would delay a checkpoint by more than 30 s.
//   - The failure happens during weir stop, weir rescale, weir upgrade or weir nodes drain.
//   - One of the job's task managers runs another weir binary than the job manager.
package job
