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
