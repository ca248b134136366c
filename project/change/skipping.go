package change

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A reader of the appends of a Delta table stops at a commit that updates or deletes rows, unless an option lets it
// pass. Its position means the same with and without such an option, so it can get one while it runs. No other rule has
// to account for the difference, because the outputs of such a reader always have an exception.

// changesOf returns what a scan of a Delta table does at a commit that changes rows, as a value of the option changes.
// It returns "" for any other scan.
func changesOf(op plan.Scan) string {
	if op.Source.Name != delta.Kind || op.Follow == plan.FollowChanges {
		return ""
	}
	if takesNewRows(op) { // it passes the same commits
		return "skip"
	}
	return cmp.Or(spec.Values(op.Source.Options).Text("changes"), "fail")
}

func takesNewRows(op plan.Scan) bool { return spec.Values(op.Source.Options).Has(spec.NewRowsOption) }

// TakesNewRows reports whether it is a scan with the option new_rows_by.
func (r TableRead) TakesNewRows() bool { return !r.Lookup && takesNewRows(r.node.Op.(plan.Scan)) }

// Skips reports whether a scan reads on after a commit that changes rows, without passing the changes on.
func Skips(op plan.Scan) bool { return !slices.Contains([]string{"", "fail", "feed"}, changesOf(op)) }

// onlySkips reports whether a changed option does no more than choose how a reader of appends passes such commits.
func onlySkips(was, now plan.Scan, option string) bool {
	chooses := option == "changes" || option == spec.NewRowsOption
	return chooses && Skips(now) && (Skips(was) || changesOf(was) == "fail")
}

// successorOf returns the scan with which a scan of the previous plan would go on.
func (p *planPair) successorOf(was *plan.Node) plan.Scan {
	for _, n := range p.next.Nodes {
		sameName := optimize.BaseName(n.Name) == optimize.BaseName(was.Name)
		if IsScan(n) && sameName && scanAmong([]*plan.Node{was}, n) != nil {
			return n.Op.(plan.Scan)
		}
	}
	return was.Op.(plan.Scan)
}

// SkippedCommits returns the exception of an output whose scans skip commits, unless its record has that already.
func SkippedCommits(output *plan.Node, r coverage.Record) []coverage.Exception {
	var tables []string
	for _, read := range TableReads(Only(new(plan.Plan), output)) {
		if !read.Lookup && Skips(read.node.Op.(plan.Scan)) {
			tables = append(tables, read.Table)
		}
	}
	names := strings.Join(slices.Compact(slices.Sorted(slices.Values(tables))), " and ")
	e := coverage.Exception{Cause: coverage.SkippedCommits, Reason: "updates and deletes in " + names + " are skipped"}
	known := func(old coverage.Exception) bool { return old.Reason == e.Reason }
	if tables == nil || slices.ContainsFunc(r.Exceptions, known) {
		return nil
	}
	return []coverage.Exception{e}
}
