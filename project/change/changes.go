package change

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

// begin starts the record of an output. now is nil if it is removed, and was if it is new.
func (p *planReport) begin(now, was *Output) {
	c := new(model.OutputChange)
	if was != nil {
		c.Name, c.View, c.Before = was.Table, was.View, p.previous.versionOf(*was)
	}
	if now != nil {
		c.Name, c.View, c.After = now.Table, now.View, p.versionOf(*now)
	}
	if now != nil && was != nil {
		for i, from := range p.predecessors(*now, *was) {
			c.After.Columns[i].From = from
		}
	}
	p.change, p.carried, p.looksUpAgain, p.changes = c, nil, false, append(p.changes, c)
	p.lookups = lookupProof{}
}

func (job *Version) versionOf(o Output) *model.OutputVersion {
	v := new(model.OutputVersion)
	if view, ok := o.Op.(plan.Materialize); ok {
		v.SQL = view.Definition
	} else {
		v.SQL = statementAt(job.SQL, o.Pos)
	}
	for _, f := range o.Inputs[0].Schema.Fields {
		v.Columns = append(v.Columns, model.OutputColumn{Name: f.Name, Type: f.Type.String()})
	}
	return v
}

// statementAt returns the statement of a text that an offset is in.
func statementAt(text string, offset int) string {
	start := -1
	for t := range syntax.Tokens(text, syntax.Flink) {
		switch {
		case t.Is(";") && t.From >= offset && start >= 0:
			return text[start:t.To]
		case t.Is(";"):
			start = -1
		case start < 0:
			start = t.From
		}
	}
	return text[max(start, 0):]
}

// predecessors returns for each column of an output the column of its old version that it succeeds, or "". That is the
// one which is computed in the same way, or else the one with its name, unless that was renamed.
func (p *planPair) predecessors(now, was Output) []string {
	n, old := queryOf(now), queryOf(was)
	from := make([]string, len(n.Schema.Fields))
	upstream := p.renamedUpstream(n, old)
	for _, renamed := range []bool{false, true} {
		for i, f := range n.Schema.Fields {
			name := cmp.Or(p.sameColumn(n, i, old), upstream[f.Name])
			if name != f.Name == renamed && !slices.Contains(from, name) {
				from[i] = name
			}
		}
	}
	for i, f := range n.Schema.Fields {
		if k := old.Schema.Index(f.Name); from[i] == "" && k >= 0 && !slices.Contains(from, old.Schema.Fields[k].Name) {
			from[i] = old.Schema.Fields[k].Name
		}
	}
	return from
}

// noteRewrites records why the rows of an output may differ from those that it had, if some nodes compute them again.
func (p *planReport) noteRewrites(nodes []*plan.Node) {
	c := p.change
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *plan.Node) bool { return slices.Contains(p.lookups.exact, n) })
	p.looksUpAgain = p.looksUpAgain || c.Before != nil && slices.ContainsFunc(nodes, isLookup)
	for _, n := range nodes {
		if why := p.rewrittenBy(n); why != "" && c.Before != nil && !slices.Contains(c.Rewrites, why) {
			c.Rewrites = append(c.Rewrites, why)
		}
	}
}

// noteCorrections records that a rebuild changes the rows of an output which differ from its query.
func (p *planReport) noteCorrections(old Output) {
	for _, e := range p.recordOf(old).Exceptions {
		if e.Cause != coverage.LookupVersions && e.Cause != coverage.MissingInput { // a rebuild repeats those
			p.change.Rewrites = append(p.change.Rewrites, "its older rows differ from its query: "+e.Reason)
		}
	}
}

// lostBySwitch says which rows cannot be computed again if a view leaves an input for another one outside the lake, or
// returns "". Nothing suggests that the new input has the old records, as a table that they were stored in would.
func (p *planPair) lostBySwitch(o Output, old *Output) string {
	if old == nil {
		return ""
	}
	now, was := Only(p.next, o.Node), Only(p.previous.Plan, old.Node)
	switches := slices.ContainsFunc(now.Nodes, func(n *plan.Node) bool {
		return IsScan(n) && LakeTableOf(n.Op.(plan.Scan)) == "" && scanAmong(was.Nodes, n) == nil
	})
	for _, n := range was.Nodes {
		scan, ok := n.Op.(plan.Scan)
		// The rows of a changing table are still in that table, unless it is a topic.
		if !ok || n.Mode != plan.Append && scan.Source.Name != "kafka" {
			continue
		}
		leaves := switches
		if next := scanAmong(now.Nodes, n); next != nil { // it may lack one of several topics
			leaves = shared(scan.Datasets, next.Op.(plan.Scan).Datasets) < len(scan.Datasets)
		}
		if !leaves {
			continue
		}
		if lost := p.lostOf(n, !NeedsHistory(was, n)); lost != "" {
			return "its rows cannot be computed again from its former input " + optimize.BaseName(n.Name) + ": " + lost
		}
	}
	return ""
}

// noteLeftInputs warns if a view is replaced that no longer reads an input which has lost records.
func (p *planReport) noteLeftInputs(o, old Output) {
	now := Only(p.next, o.Node).Nodes
	for _, n := range Only(p.previous.Plan, old.Node).Nodes {
		if !IsScan(n) || n.Mode != plan.Append || scanAmong(now, n) != nil {
			continue
		}
		table, lost := optimize.BaseName(n.Name), p.lostOf(n, false)
		if lost != "" {
			p.note("its old rows are replaced, and cannot be computed again from its former input %s: %s; "+
				"copy the table first to keep them", table, lost)
			if !p.change.Pinned {
				p.notePin(o)
			}
		}
	}
}

// rewrittenBy returns why a node gives old records other results when it gets them again, or "".
func (p *planPair) rewrittenBy(n *plan.Node) string {
	const arrival = "old records get the current time in place of their time of arrival"
	switch op := n.Op.(type) {
	case plan.LookupTable:
		table := cmp.Or(view.WithoutQuery(op.Table), strings.Join(op.Database.Options["table"], ", "), "the lookup table")
		return "old records are looked up in " + table + " as it is now, and not as it was when they arrived"
	case plan.Lookup:
		return "old records are looked up again, and get the current answers"
	case plan.TemporalJoin:
		for _, below := range Only(p.next, n.Inputs[1]).Nodes {
			if IsScan(below) && below.Mode != plan.Append {
				return "old records are joined only with the versions that " + optimize.BaseName(below.Name) + " still has"
			}
		}
	case plan.Stamp:
		return arrival
	case plan.CurrentWatermark:
		return "old records get other values of CURRENT_WATERMARK"
	}
	switch all := plan.Exprs(n.Op); {
	case slices.ContainsFunc(all, timefilter.CallsClock):
		return arrival
	case slices.ContainsFunc(all, (*expr.Expr).Volatile):
		return "old records get other values of the functions that are not deterministic"
	case p.previous.Plan.TTL > 0 && p.next.StateOf(n).Expires:
		return "records that the state TTL had expired count again"
	}
	return ""
}

// records returns the records of all outputs, and refuses a way that is worse than the planned one.
func (p *planner) records() (all []model.OutputChange) {
	for _, c := range p.changes {
		c.ReplacesRows = c.ReplacesRows || slices.ContainsFunc(p.outputs, func(at placement) bool {
			view, ok := at.op.(plan.Materialize)
			return ok && view.Staged && view.Table == c.Name
		})
		if planned, ok := p.facts.Planned[c.Name]; ok && c.Way.Worse(planned) {
			p.refuse("the plan for %s was %q, but now it would be %q, because %s: run the command again for a new plan",
				c.Name, planned, c.Way, c.Why)
		}
		c.Reads = slices.Clone(c.Reads)
		for i, read := range c.Reads {
			c.Reads[i].Input = p.nameInText(read.Input)
		}
		all = append(all, *c)
	}
	return all
}

// renamedUpstream returns, by the columns of a new node, those of an old node that are computed in the same way from
// columns that their tables have renamed since. A name that a table still has is not taken as renamed.
func (p *planPair) renamedUpstream(n, was *plan.Node) map[string]string {
	if !slices.ContainsFunc(p.facts.Tables, func(t model.InputChange) bool { return t.Renamed != nil }) {
		return nil
	}
	asWritten, asRenamed := origins{}, origins{}
	for _, r := range slices.Concat(TableReads(p.previous.Plan), TableReads(p.next)) {
		change, _ := p.facts.changeOf(r.Table)
		var written, renamed []string
		for _, name := range r.node.Names() {
			name = strings.ToLower(name)
			written = append(written, optimize.Hash(r.Table, name))
			if change.Columns[name] == "" {
				name = cmp.Or(change.Renamed[name], name)
			}
			renamed = append(renamed, optimize.Hash(r.Table, name))
		}
		asWritten[r.node], asRenamed[r.node] = written, renamed
	}
	from := map[string]string{}
	for _, name := range n.Names() {
		for _, old := range was.Names() {
			if asRenamed.column(n, name) == asRenamed.column(was, old) &&
				asWritten.column(n, name) != asWritten.column(was, old) && (from[name] == "" || old == name) {
				from[name] = old
			}
		}
	}
	return from
}

// nameInText returns the name that the text has for a scan of the plan.
func (job *Version) nameInText(scan string) string {
	for own, stored := range job.Aliases {
		if stored == scan {
			return own
		}
	}
	return scan
}
