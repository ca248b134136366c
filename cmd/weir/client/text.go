package client

import (
	"fmt"
	"io"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// PrintRefused prints why nodes cannot join the cluster.
func PrintRefused(w io.Writer, all []jobmanager.Refusal) {
	for _, r := range all {
		fmt.Fprintf(w, "%s cannot join the cluster: %s\n", r.Name, r.Reason)
	}
}

// PrintOlderEngines names the jobs that an upgrade of the cluster has not reached.
func PrintOlderEngines(w io.Writer, all []api.OlderEngine) {
	for _, e := range all {
		if e.Unchecked {
			fmt.Fprintf(w, "Not checked: which engine the pack of job %s runs.\n", e.Job)
		} else {
			fmt.Fprintf(w, "Note: the pack of job %s runs an older engine, or another build than the cluster. "+
				"Build it with the cluster's weir, and upgrade the job.\n", e.Job)
		}
	}
}

// WhyStays tells why a job is still on a drained task manager; "" if nothing is known to keep it.
func WhyStays(j jobmanager.Info) string {
	if j.Stays == "" {
		return ""
	}
	return "it cannot leave a drained task manager, and tries again until weir nodes drain --undo: " + j.Stays
}

// EventTime shows a watermark; there may be none yet, or it may be at the end.
func EventTime(wm int64) string {
	switch wm {
	case 0, dataflow.MinTime:
		return "-"
	case dataflow.MaxTime:
		return "end"
	}
	return time.UnixMicro(wm).UTC().Format("2006-01-02T15:04:05Z")
}
