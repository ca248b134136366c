// Package minicluster is the simulated cluster that the design asks for. Tier 1 runs
// a whole job on one goroutine from a seed.
//
// Real are the decisions: the driver of a job (jobmanager/job) and the log's state machine
// (jobmanager/fsm), an attempt's part of it (taskmanager/attempt), the checkpoint
// coordinator, publishing, retention and rescaling (checkpoint), the subtasks and their
// channels (actors/subtask, actors/channel). Simulated is what carries them out, with its
// failures:
//
//	manager*.go                jobmanager: a log of entries, one job at a time, submissions
//	members.go                 internal/control/remote: who has joined whom, leases. Job managers
//	                           die, or lead no more and do not know it; up to three workers are
//	                           killed, cut off or asleep, and one that was taken for lost may
//	                           still run, write and commit
//	user.go                    who submits jobs, in a third of the seeds: takes savepoints and
//	                           disposes of them, stops, cancels, drains, rescales, upgrades, suspends, goes
//	                           on, starts from older checkpoints and from other pipelines' ones
//	worker.go                  taskmanager: attempts, uploads, committers
//	headstart.go               attempts that run beside the one that they take over from
//	move.go                    their subtasks that go on with the runners of those before
//	region.go                  jobs without an exchange, whose subtasks fail and restart alone
//	disaster.go                a log that is lost or replaced by an older copy, and a second cluster on
//	                           the same store; the journal (jobmanager/journal) is real
//	idle.go                    an input that pauses for a year, and the checks of skipped checkpoints
//	plant.go                   bugs on purpose, between what is decided and what is done
//	node.go                    actors: one subtask's mail and background work
//	store.go, counter.go       state and kernel: epoch files, dirty and frozen rows
//	actorjob.go, row.go        the job, by hand or with the real kernel (stream.Build)
//	input.go                   a topic that grows: splits with offsets
//	table.go                   a Delta table: commits with txn, put-if-absent
//	broker.go, producer.go     Kafka's transactions, with the answers that a real broker gives
//	world.go                   the object store, and the crash of a process between
//	                           any two things it does outside itself
//	schedule.go                the seeded scheduler: what happens next, which faults
//
// check.go, checkjob.go and verify.go judge from outside: they share no code with the engine,
// read what it wrote with decoders of their own, and look at every moment: no row is visible
// twice, nothing is visible that no complete epoch names, the state in every manifest is the
// state of exactly the rows before its positions, nothing is deleted that somebody may still
// read, no epoch is completed by an attempt that is not the newest or by a former job manager,
// nothing is deployed to a worker that is lost. A job that was told to start elsewhere begins
// a line of output of its own: exactly once holds in each line, and nothing of one that was
// left becomes visible any more. A submission or disposal may be refused, and a job stopped by
// its table, only where the checker finds the reason itself.
//
// In runs with disasters, observer.go judges in their place, without the log: every row is visible
// once, no epoch or attempt is used twice, and nothing that a savepoint names is deleted. In all runs,
// checkjournal.go sees that nothing is deleted which the journal keeps.
//
// A seed decides everything, so a failing one can be run again with a trace:
//
//	WEIR_SIM_SEED=n            one seed, with everything that happened if it fails
//	WEIR_SIM_SEEDS=20000       how many seeds TestSimulation runs, from WEIR_SIM_FROM on;
//	                           every planted bug is looked for in ten ranges of seeds
//	WEIR_SIM_USER=1            all of them have a user
//	WEIR_SIM_DISASTERS=1       all of them have disasters
//	WEIR_SIM_IDLE=1            all of them have that pause
//
// planted_test.go proves that the simulation finds bugs: guards are switched off and cures
// taken away. make test fails if none of the first 1,000 seeds notices one of them, make test-random if
// too few do. What the simulation has found stays as a script of the decider that had it wrong
// (testdata of jobmanager/job, taskmanager/attempt), not as a seed.
//
// Not simulated: Pebble, Raft's own messages, protoactor, the frames between two
// workers; two jobs at a time; another cluster's checkpoints; a user who starts a job from an
// older checkpoint while a worker that was taken for lost still commits what that leaves
// behind.
//
// Tier 2 is in tier2_test.go: the real job manager and task manager over the real
// protoactor, Raft (log and transport in memory) and Pebble (file system in memory),
// in a bubble of virtual time, with lost messages, lost nodes and leaders, failed
// attempts, an object store that goes away, aborted epochs, rescales. Its topic and table
// are its own and judge it. A seed gives the odds, not a replay: goroutines run as they
// like. WEIR_TIER2_SEEDS says how many. Not in it: two workers, three voters, attempts that
// outlive their job manager.
//
// fleet_test.go has the real job manager with many jobs, on task managers that are models, to test
// how it balances them.
//
// Concurrency of tier 1: none. A run starts no goroutine and reads no clock; runs may go on
// beside each other unless a guard is switched off.
//
// Durability: none; what survives a simulated crash is in memory.
package minicluster
