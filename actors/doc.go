// Package actors runs a job's subtasks in a worker, on the actor library protoactor. A subtask is one parallel instance
// of a chain of operators, like a StreamTask in Flink. Each is one actor, whose mailbox makes it single-threaded. It
// works in non-blocking steps of about a millisecond, called turns. Rows travel between subtasks on channels, which
// credit-based flow control bounds.
//
// What a subtask decides is in package actors/subtask, whose Machine does no I/O. This package gives that machine its
// goroutines, connectors, state store and network.
//
//	api.go            what a worker supplies and receives, and the life cycle of an Attempt
//	runtime.go        the Runtime, which creates attempts
//	attempt.go        creating, controlling and stopping an Attempt
//	group.go          the attempts of several failover regions in one worker
//	supervisor.go     the parent actor, which handles failures
//	subtask_actor.go  the actor of a subtask; message.go has its messages, and mailbox.go its mailbox
//	effects.go        what the actor does on behalf of its machine
//	committer.go      the actor that commits a sink's output
//	open.go           opening a subtask's store, operators and connectors
//	remote.go         channels to other workers
//	standby.go        an attempt that runs ahead during a handover
//	move.go           passing operators on to that attempt
//	stats.go          counters; sample.go, outages.go, watchdog.go and panic.go add diagnostics
//	yield.go          keeping state writes from delaying turns
//	replay.go         replaying dead letters; overrides.go skips or corrects a source's records
//
// Concurrency: a Runtime and an Attempt are safe for concurrent use. The interfaces of package spi are called on the
// turn of their subtask, unless spi says otherwise. Methods of Events must not block.
//
// Durability: none. An attempt that fails is discarded whole, and the job manager restores it from a complete
// checkpoint.
package actors
