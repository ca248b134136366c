// Package faults proves exactly-once from outside: it runs the weir binary as users
// do, kills it with SIGKILL at random moments and at every named fault point, and
// lets programs that share no code with Weir judge the table and the topic.
//
// The input is the numbers 0, 1, 2, ...; number i has the key i mod K and lies in a
// partition that its key decides, so that the rows of a key are made in the order of
// their ids. From its id alone follows what a row must hold:
//
//	key = id mod K   count = id/K + 1   sum = count*key + K*count*(count-1)/2
//
// and the whole output is right if every id is there once and every row holds that.
// A lost, doubled or stale state changes a count or a sum.
//
// Clusters of several processes also have zombies, which stand still at a fault point until
// their leases are over and then go on, and partitions, for which a web carries what the
// processes say to one another.
//
// Disasters take the Raft log away: all job managers lose their disks, start from older copies,
// or get a second cluster on their checkpoint store. There the job also writes files.
//
// The files cdc_* test change data capture with seeded random histories on real database servers. In the files tables_*,
// streaming jobs, SQL sessions and table commands act on the same tables.
//
// All is in tests; job is the job that they run. make test runs only TestSmoke of those that
// start processes. WEIR_FAULTS=full gives the others their full size (docs/internals/testing.md).
//
// Concurrency: none of its own. Durability: the broker is a process of its own, which
// lives on; one test runs weir with its embedded broker and kills both.
package faults
