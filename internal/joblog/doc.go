// Package joblog collects the log of each job in the checkpoint store, where it outlives workers, nodes and leaders.
//
// Every process has a Recorder, which takes lines from a slog.Handler and writes them to objects of its own in the
// job's folder. Read merges the objects of all processes by time.
//
// Concurrency: a Recorder may be used from any goroutine, and logging never waits for the store.
//
// Durability: a line is in the store a few seconds after it was logged, or when Recorder.Flush returns. A process that
// is killed loses the lines of those seconds.
//
// # Stored format
//
// The log of a job is in the checkpoint store, below logs/JOB-SUBMITTED/. SUBMITTED is the time of the job's submission
// in microseconds since 1970, because two clusters on one store use the same job ids. The job manager tells task
// managers the folder with each deployment.
//
// Each process writes objects of its own, which are called segments:
//
//		logs/job-000007-1798614000000000/K5W2Q7ZD4B-000000000412-tm1.log
//
//	  - K5W2Q7ZD4B: The writer: a random id for one process and one job.
//	  - 000000000412: The number of the segment's first line among all lines of this writer, from 0.
//	  - tm1: The name of the node, URL-escaped.
//
// A segment holds up to 64 KiB of the UTF-8 lines that weir log prints. Each line starts with time, level, node and
// attempt. The time is in UTC and has a fixed width, and it never decreases within one writer.
//
// An erasure replaces messages by msg=[erased]. Each attempt starts a new segment, so no writer brings them back.
//
// A writer replaces its newest segment with a longer one until that is full. When it starts a segment and the folder
// has more than 512, it deletes the oldest. The last two segments of each writer are deleted only if no others are
// left. A reader counts deleted lines from the gaps in the line numbers.
package joblog
