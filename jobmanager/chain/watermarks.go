package chain

import (
	"slices"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
)

// reports has the newest report of each running writer of a table, for the readers that follow their watermarks.
type reports struct {
	from   []*placement
	all    []progress.Report // notices share it, so it is replaced and never changed
	digest uint64
}

// setReport keeps the report of a sink, which may be nil, and passes it on if it is news to readers.
func (t *table) setReport(pl *placement, r *progress.Report, out *noticeBatch) {
	if r == nil {
		return
	}
	next := t.reports.without(func(_ *placement, old *progress.Report) bool { return old.Job == r.Job && old.Sink == r.Sink })
	next.from, next.all = append(next.from, pl), append(next.all, *r)
	t.replaceReports(next, out)
}

// dropReports forgets the reports of a part that has ended, so that its sinks no longer count as idle.
func (t *table) dropReports(pl *placement, out *noticeBatch) {
	t.replaceReports(t.reports.without(func(from *placement, _ *progress.Report) bool { return from == pl }), out)
}

func (rs *reports) without(drop func(*placement, *progress.Report) bool) (rest reports) {
	for i, from := range rs.from {
		if !drop(from, &rs.all[i]) {
			rest.from, rest.all = append(rest.from, from), append(rest.all, rs.all[i])
		}
	}
	return rest
}

func (t *table) replaceReports(next reports, out *noticeBatch) {
	next.digest = progress.Digest(next.all)
	changed := next.digest != t.reports.digest
	t.reports = next
	for _, r := range t.readers {
		if changed && r.Timed {
			t.sendReports(r, out)
		}
	}
}

// repeatReports sends the reports to a reader that says that it has others.
func (t *table) repeatReports(r *reader, out *noticeBatch) {
	if r.Timed && r.Digest != t.reports.digest {
		t.sendReports(r, out)
	}
}

func (t *table) sendReports(r *reader, out *noticeBatch) {
	to := out.noticeFor(r.placement).To
	n := &(*out)[slices.IndexFunc(*out, func(n control.Notice) bool { return n.To == to })]
	if n.Progress == nil {
		n.Progress = map[string][]progress.Report{}
	}
	n.Progress[r.Table] = t.reports.all
}
