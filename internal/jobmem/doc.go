// Package jobmem counts the memory of the jobs that share a process, so that one of them cannot end the others.
//
// A process has a Pool, each attempt of a job an Account in it, and each operator of a subtask an Operator in that.
// Whatever can grow tells a Reservation its size. Memory is of two kinds:
//
//   - Spillable memory, such as a cache or a write buffer, never fails a job. Its holder gives it up under Pressure.
//   - Pinned memory, such as the state of one key, cannot be given up. A job is warned when that exceeds its limit.
//     When that of all jobs exceeds the limit of the process, the job with the most of it fails.
//
// A nil Operator and its reservations count nothing, so code that also runs outside a task manager needs no checks.
//
// Concurrency: any goroutine may call any method. Durability: none.
//
// # Memory outside the estimate
//
// The estimate of a job's memory leaves out the following:
//
//   - Rows between operators or waiting for a call, their copies for overlapping windows, and the values that
//     expressions compute. They are limited by their number, not their width.
//   - What sources and lookups read ahead: Kafka fetches, HTTP responses, 256 MySQL events or compressed transactions,
//     and a compressed row group of each open Parquet file. A query that follows a changing table holds up to 64 MiB of
//     a commit.
//   - The names of the files that a files source has seen.
//   - Uploads, the records that a Kafka sink has not sent, the 16 open files of a files sink, and staged batches while
//     they are delivered.
//   - The row index of a view that retracts. Each of its subtasks also takes about 100 MiB, and 4 bytes for each row
//     deleted since the last checkpoint. Its one committer takes about 2 bytes for each stored row.
//   - The file lists and deletion vectors of Delta tables, their compaction, and the table's own rows in a merge.
//   - Python functions, scripts, and the processes of Go jobs and DAG tasks on the same node.
//
// Large keys are found by sampling, so one that rarely gets a row can be missed.
package jobmem
