package chain

import (
	"slices"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
)

// This file carries watermarks from the jobs that write a table to the jobs that read it. A sink reports its watermark
// and idleness after each checkpoint, even if it committed nothing. The job manager forwards those reports, so that a
// reader's event time advances while the table does not change.
//
// A reader always gets the whole set: the newest report of each running writer. It reports a digest of the set that it
// has, and gets the set again if the digest differs. So a lost notice only delays a watermark.

// reports has the newest report of each running writer of a table, for the readers that follow their watermarks.
type reports struct {
	from   []*placement      // from[i] has sent all[i]
	all    []progress.Report // copy-on-write, because notices share it
	digest uint64
}

// setReport stores the report of a sink, which may be nil, and forwards the set to the readers if it has changed.
func (t *table) setReport(pl *placement, r *progress.Report, out *noticeBatch) {
	if r == nil {
		return
	}
	sameSink := func(_ *placement, old *progress.Report) bool { return old.Job == r.Job && old.Sink == r.Sink }
	next := t.reports.without(sameSink)
	next.from, next.all = append(next.from, pl), append(next.all, *r)
	t.replaceReports(next, out)
}

// dropReports forgets the reports of a placement that has ended, so that its sinks no longer count as idle.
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

// repeatReports sends the reports again to a reader whose digest differs.
func (t *table) repeatReports(r *reader, out *noticeBatch) {
	if r.Timed && r.Digest != t.reports.digest {
		t.sendReports(r, out)
	}
}

func (t *table) sendReports(r *reader, out *noticeBatch) {
	to := out.noticeFor(r.placement).To
	// The notice is modified in the batch, because a copy would not share a new map.
	n := &(*out)[slices.IndexFunc(*out, func(n control.Notice) bool { return n.To == to })]
	if n.Progress == nil {
		n.Progress = map[string][]progress.Report{}
	}
	n.Progress[r.Table] = t.reports.all
}
