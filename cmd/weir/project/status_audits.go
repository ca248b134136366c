package project

import (
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/model"
)

// This file prints when the views of a status were last audited, and what was not checked.

func printAudits(w io.Writer, s api.ProjectStatus) {
	var waiting []string
	for _, d := range s.Datasets {
		switch a := d.Audit; {
		case a == nil:
		case a.At.IsZero():
			waiting = append(waiting, d.Dataset.String())
		default:
			fmt.Fprintf(w, "Audit of %s, %s: rows %s; state %s", d.Dataset, timeAgo(a.At, s.At),
				auditOutcome(a.Rows, fmt.Sprintf(" for %.3g%% of the keys", 100*a.Covered)), auditOutcome(a.State, ""))
			if a.Changed {
				fmt.Fprint(w, "; the view has changed since")
			}
			fmt.Fprintln(w)
		}
	}
	if slices.Sort(waiting); waiting != nil {
		fmt.Fprintf(w, "Not audited yet: %s\n", someNames(waiting))
	}
}

func auditOutcome(c api.AuditCheck, scope string) string {
	switch c.Outcome {
	case model.AuditPassed:
		return "passed" + scope
	case model.AuditFailed:
		return "FAILED"
	}
	return "not checked, because " + c.Reason
}
