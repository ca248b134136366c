package dev

import (
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/jobmanager"
)

// sayUnreadFiles prints what the sources of jobs have skipped, for a command after whose end weir info cannot be asked.
func sayUnreadFiles(out *daemon.Status, jobs []jobmanager.Info) {
	for _, job := range jobs {
		for _, note := range job.Notes {
			out.Linef("%s: %s", job.Pipeline, note)
		}
		for _, op := range job.Operators {
			skipped, folders := op.Counts[files.SkippedFiles], op.Counts[files.SkippedFolders]
			if resent := op.Counts[files.ResentFiles]; skipped+folders+resent > 0 {
				out.Linef("%s: %s counted %d skipped files, %d skipped folders and %d resent files; the log names them",
					job.Pipeline, op.Operator, skipped, folders, resent)
			}
		}
	}
}
