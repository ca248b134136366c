// Package driver implements the files connector: local files, objects and files of
// servers as a source and a sink.
//
// Source. Each file is a split, owned by the hash of its path. Package textfile finds
// out how its text is written, and its position is the offset in that text behind the
// last record handed out. One goroutine per subtask reads ahead, bounded in bytes, and
// comes back to watched files that have grown.
//
// Sink. The router groups rows by partition, and the roller writes them to files in the
// folder .pending of the target, or to its spool until their file is due. Prepare makes
// both durable. The committer renames files to their final names, which hold subtask and
// epoch, and then writes success files. A rename that was done before is found done.
//
// Concurrency: Reader and Writer belong to their subtask's turn; what their
// goroutines share with it is behind a mutex. Durability: a file is durable when
// Prepare answers, and visible when Commit does.
//
// # Unfinished files
//
// On a local disk, the files source asks the kernel whether a file has a writer.
//
//   - Grows, without watch: It reads up to the size that the file has when its turn comes.
//   - Ends within a line: It reads that line after two quiet seconds without a writer. If it cannot see writers, it
//     waits 30 seconds, except for a whole JSON object.
//   - Continues that line later: The rest is another line in plain text, and a bad record in other formats.
//   - Keeps growing within a line, without watch: It waits three times, and then counts the rest as skipped.
//   - Is remote and ends with .tmp, .temp, .part, .partial, .inprogress or .uploading: watch expects a rename, and
//     waits for 30 quiet seconds.
//   - Is damaged within its first 256 KiB of text: It reads none of its records.
//
// # Memory of the files sink
//
// Each subtask keeps at most 16 files open, each with a Parquet row group of up to an eighth of buffer_size. The rows
// of all other partitions share one buffer of buffer_size, which spills to TMPDIR. Many partitions therefore do not
// cause more files per partition. Files for stores and FTP servers also pass through TMPDIR.
//
// A subtask closes all files early at 100,000 partitions, 4 GiB or a million batches of spilled rows, or 10,000
// checkpoints with collected rows.
//
// # Files that are deleted after reading
//
// Where Weir cannot see writers, after: delete renames the file to .read-SIZE-TIME-NAME and deletes it an hour later.
// If an upload continues in that hour, Weir keeps the file and logs a warning, but does not read the added data.
//
// # Rows that wait for roll_interval
//
// Once collected rows are published, an earlier checkpoint that refers to them cannot be restored. A job that starts
// from scratch publishes the rows that an earlier job left pending, if the pipeline and the sink have the same names.
package driver

import (
	"errors"
	"io/fs"
	"syscall"
)

// pendingFolder holds files that no epoch has committed. Sources skip names that
// begin with a dot or an underscore.
const pendingFolder = ".pending"

// cure says what helps against an error of the file system.
func cure(err error) string {
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return ": the disk is full: make room, the job then goes on from its last checkpoint"
	case errors.Is(err, syscall.EROFS), errors.Is(err, fs.ErrPermission):
		return ": give the worker's user the permission, or use another folder"
	case errors.Is(err, fs.ErrNotExist):
		return ": correct the path, or create it"
	}
	return ""
}
