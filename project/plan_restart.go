package project

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/lineage"
)

// runAgain plans a changed job that has finished.
func (p *jobPlanner) runAgain(s *Step) { p.startFresh(s, "it has finished, and reads its input again") }

// startFresh plans a job that starts without state. It replaces its views, and writes all other rows again.
func (p *jobPlanner) startFresh(s *Step, why string) {
	s.Action, s.submit, s.awaits, s.request.Fresh, s.request.Forget = Rebuild, true, true, true, nil
	s.Details, s.request.KeepSkips = append(s.Details, why), true
	p.describeOutputs(s, api.WayRebuild, why)
	for i := range s.Datasets {
		if c := &s.Datasets[i]; c.Way == api.WayRebuild && c.View {
			c.ReplacesRows = true
		} else if c.Way == api.WayRebuild {
			c.Loses = []string{c.Name + " keeps its rows, and gets them again"}
			s.risks(c.Loses[0], s.job.datasetOf(*c))
		}
	}
}

// restart plans a job that has no state to resume from. It replaces the rows of its tables if it can.
func (p *jobPlanner) restart(s *Step, from *api.FreshStart) error {
	if last := p.facts.jobs[s.Name]; last != nil {
		s.Details = slices.DeleteFunc(s.Details, func(d string) bool { return d == resumesAfter(last) })
	}
	why := "it starts without state, because " + from.Why
	if i := slices.IndexFunc(s.job.Outputs, func(o api.Output) bool { return isKept(o) && o.Mode != api.WriteView }); i >= 0 {
		tables := s.job.rebuiltWith([]string{s.job.Outputs[i].Dataset.String()})
		err := p.tryRebuild(s, api.Rebuild{ID: p.rebuildID(s), Kind: s.Kind, Name: s.Name, Tables: tables}, why)
		if isLost(err) {
			return err
		}
		if err == nil {
			for _, name := range tables {
				s.risks("the rows of "+name+" that the job does not write again are removed", lineage.Parse(name))
			}
		}
	}
	if s.rebuild == nil {
		p.startFresh(s, why)
	}
	p.guardGaps(s, from, why)
	return nil
}

// guardSecondRun checks that a finished job which runs again still has the records of its views. A database or a
// server is read for its present rows, so these are no history.
func (p *jobPlanner) guardSecondRun(s *Step) error {
	hasHistory := func(d api.Dataset) bool { return d.Kind == api.TopicDataset || d.Kind == lineage.FilesDataset }
	replaces := slices.ContainsFunc(s.Datasets, func(c api.OutputChange) bool { return c.ReplacesRows })
	if !s.request.Fresh || !replaces || !slices.ContainsFunc(inputsOf(s.job.Outputs), hasHistory) {
		return nil
	}
	resumed := *s
	resumed.request.Fresh = false
	answer, err := p.ask(&resumed)
	if answer.Restart != nil {
		p.guardGaps(s, answer.Restart, "it has finished")
	}
	return err
}

// guardGaps asks for consent to lost history where a start without state replaces rows whose records are gone.
func (p *jobPlanner) guardGaps(s *Step, from *api.FreshStart, why string) {
	gap := slices.IndexFunc(from.Reads, func(r api.InputRead) bool { return r.Missing != "" })
	var unnamed []string
	for i := range s.Datasets {
		c := &s.Datasets[i]
		if c.After != nil {
			c.Reads = from.Reads
		}
		if gap < 0 || !c.ReplacesRows {
			continue
		}
		c.Way, c.Loses = api.WayLoseHistory, []string{"the rows of the records that are gone: " + from.Reads[gap].Missing}
		if !p.mayLoseHistory(lineage.Parse(c.Name)) {
			unnamed = append(unnamed, c.Name)
		}
	}
	if unnamed != nil && s.rebuild == nil { // the cluster has checked a rebuild
		s.Refused = fmt.Sprintf("%s, and %s cannot be replayed: %s: accept the loss of those rows with --lose-history %s",
			why, from.Reads[gap].Input, from.Reads[gap].Missing, strings.Join(unnamed, ","))
	}
}

func (p *jobPlanner) rebuildID(s *Step) string { return digestOf(p.facts.nonce, s.Name) }

// tryRebuild makes a rebuild part of a step, or returns why it is refused.
func (p *jobPlanner) tryRebuild(s *Step, r api.Rebuild, why string) error {
	for _, name := range r.Tables {
		d := lineage.Parse(name)
		if other := p.otherWriter(s, d); other != "" && !p.mayLoseHistory(d) {
			return fmt.Errorf("%s writes %s too, and its rows would be lost: --lose-history %[2]s accepts that", other, d)
		}
	}
	q := s.question(aboutRebuild)
	q.Rebuild = &r
	if _, err := ask[any](p.facts, q); err != nil {
		return err
	}
	p.rebuilds = append(p.rebuilds, r)
	s.Action, s.Details, s.rebuild = Rebuild, append(s.Details, why), &r
	others := slices.DeleteFunc(s.Datasets, func(c api.OutputChange) bool {
		return slices.Contains(r.Tables, s.job.datasetOf(c).String())
	})
	p.describeOutputs(s, api.WayRebuild, why)
	s.Datasets = slices.DeleteFunc(s.Datasets, func(c api.OutputChange) bool { return !slices.Contains(r.Tables, c.Name) })
	for i := range s.Datasets {
		s.Datasets[i].ReplacesRows = true
	}
	s.Datasets = append(s.Datasets, others...)
	return nil
}

// planRebuild lets a job compute again the outputs that it cannot keep up to date, because it reads only the appends of
// a table that this plan replaces. The upgrade of most SQL jobs does that by itself. It also continues a rebuild that
// an earlier command began.
func (p *jobPlanner) planRebuild(s *Step) error {
	if s.Refused != "" || s.request.Fresh || s.rebuild != nil {
		return nil
	}
	r := api.Rebuild{Kind: s.Kind, Name: s.Name}
	early, _ := p.unfinishedRebuilds()
	if i := slices.IndexFunc(early, func(r api.Rebuild) bool { return r.Name == s.Name }); i >= 0 {
		r = early[i]
	}
	r.Tables = slices.DeleteFunc(slices.Clone(r.Tables), func(name string) bool { // the files may have changed since
		return !slices.ContainsFunc(s.job.Outputs, func(o api.Output) bool { return o.Dataset.String() == name })
	})
	why := unfinished(r)
	outputs, cause := p.cannotFollow(s)
	if outputs != nil && !p.upgradeFollows(s) {
		r.ID, r.Tables = p.rebuildID(s), slices.Concat(r.Tables, outputs)
		why = fmt.Sprintf("it reads only the appends of %s, which is replaced", cause)
	} else if outputs = nil; len(r.Tables) == 0 {
		return nil
	}
	r.Tables = s.job.rebuiltWith(r.Tables)
	err := p.tryRebuild(s, r, why)
	isView := func(o api.Output) bool { return o.Mode == api.WriteView }
	switch {
	case err == nil || isLost(err):
		return err
	case outputs == nil && (p.upgradeFollows(s) || !slices.ContainsFunc(s.waits, isReplacement)):
		s.Action, s.Loses = cmp.Or(s.Action, Change), append(s.Loses, fmt.Sprintf("%s, and that is given up: %v", why, err))
	case slices.ContainsFunc(s.job.Outputs, isView): // without state, it could lose their history
		s.Action, s.Refused = Rebuild, fmt.Sprintf("%s, but %v", why, err)
	default:
		p.rebuilds = append(p.rebuilds, r) // for the next plan, if this apply is interrupted
		p.startFresh(s, fmt.Sprintf("%s; it starts without state, because its outputs cannot be replaced: %v", why, err))
		if outputs != nil {
			s.Details = append(s.Details, "to write only the new rows instead, give its source the option new_rows_by")
		}
	}
	return nil
}

// rebuiltWith returns the outputs that a rebuild of some takes along. For any but a view, the job starts from scratch.
func (j *Job) rebuiltWith(names []string) []string {
	if slices.ContainsFunc(j.Outputs, func(o api.Output) bool { return o.Mode != api.WriteView && slices.Contains(names, o.Dataset.String()) }) {
		for _, o := range j.Outputs {
			if o.Mode != api.WriteDeadLetters {
				names = append(names, o.Dataset.String())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// cannotFollow returns the outputs of a job that depend on the appends of a replaced table, and one such table.
func (p *jobPlanner) cannotFollow(s *Step) (outputs []string, cause api.Dataset) {
	if len(p.tables.replaced) == 0 || s.Action == Create || s.request.Fresh {
		return nil, cause
	}
	own, affected := map[api.Dataset]bool{}, map[api.Dataset]bool{}
	for _, o := range s.job.Outputs {
		own[o.Dataset] = true
	}
	all := slices.Concat(p.owned[key{s.Kind, s.Name}].Outputs, s.job.Outputs) // the running version counts too
	for grown := true; grown; {
		grown = false
		for _, o := range all {
			for _, in := range o.Inputs {
				breaks := in.AppendsOnly && p.tables.replaced[in.Dataset] && !own[in.Dataset]
				breaks = breaks && !s.job.takesNewRows(in.Dataset) // it goes on at the position of the running version
				if breaks {
					cause = in.Dataset
				}
				if (breaks || affected[in.Dataset]) && !affected[o.Dataset] && own[o.Dataset] && o.Mode != api.WriteDeadLetters {
					affected[o.Dataset], grown, outputs = true, true, append(outputs, o.Dataset.String())
				}
			}
		}
	}
	return outputs, cause
}

// takesNewRows reports whether a job reads a table, and only with the option new_rows_by.
func (j *Job) takesNewRows(table api.Dataset) bool {
	if j.Definition == nil {
		return false
	}
	p, err := j.Definition.Plan(j.Params)
	if err != nil {
		return false
	}
	other := func(r change.TableRead) bool { return r.Lookup || lineage.Table(r.Table) != table }
	reads := slices.DeleteFunc(change.TableReads(p), other)
	return len(reads) > 0 && !slices.ContainsFunc(reads, func(r change.TableRead) bool { return !r.TakesNewRows() })
}
