package project

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

func (p *Plan) planJobs(ctx context.Context) error {
	for _, j := range p.project.Jobs {
		s := &Step{Kind: api.JobResource, Name: j.Name, File: j.File, job: j, request: p.project.Request(j)}
		if err := p.planJob(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", j.File, err)
		}
		p.describeOptions(s)
		if err := p.checkBounds(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", j.File, err)
		}
		p.takeOutputs(s)
		p.moveOutputs(s)
		if err := p.planRebuild(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", j.File, err)
		}
		if s.Action != "" {
			p.add(s)
		}
	}
	return nil
}

// planJob decides what brings one job in line with its file. It leaves the action empty if nothing is to be done.
func (p *Plan) planJob(ctx context.Context, s *Step) error {
	j, running := s.job, p.jobs[s.Name]
	was, owned := p.owned[key{s.Kind, s.Name}]
	code, options, _ := strings.Cut(was.Digest, "/")
	p.resetInterval(s, options)
	if running == nil { // it is new, or it ended so long ago that the cluster no longer lists it
		switch {
		case code == "":
			s.Action, s.submit = Create, true
		case !j.ends(p.project.connectors):
			s.Action, s.submit = Start, true
		case !strings.HasPrefix(j.digest(), code):
			p.runAgain(s)
		}
		return nil
	}
	previous, same, err := p.compare(ctx, j, running)
	if err != nil {
		return err
	}
	if !same && owned && changesOfSQL(p.before.SQL, new(p.project.SQL())) != nil {
		s.Details = append(s.Details, "its code, or the dialect, mode or time zone that it takes, has changed")
	} else if !same {
		s.Details = append(s.Details, "its code has changed")
	}
	if changed := changedParameters(j, running.Params); changed != nil {
		s.Details = append(s.Details, "other values of "+strings.Join(changed, ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(running.Params)) {
		if _, given := j.Params[name]; !given {
			s.request.Forget = append(s.request.Forget, name)
		}
	}
	differs := s.Details != nil
	if differs && !owned {
		s.Loses = append(s.Loses, "it replaces a job of that name which was started outside the project")
	}
	s.live = !running.Phase.Terminal()
	switch {
	case hasReadAll(running) && differs:
		p.runAgain(s)
		return nil
	case hasReadAll(running):
	case !s.live:
		s.Action, s.submit, s.Details = Start, true, append(s.Details, fmt.Sprintf("it is %s, and resumes from its last checkpoint if it has one", running.Phase))
	case differs || options != j.optionsDigest():
		s.Action, s.submit = Change, true
	}
	if views := sqljob.Rebuilding(&running.Plan.Graph); views != nil && !differs {
		s.Action, s.awaits, s.Details = Rebuild, true, append(s.Details, "it is still rebuilding "+strings.Join(views, ", "))
	}
	if s.Action == "" && !owned {
		s.Action = Adopt
	}
	if !differs {
		return nil
	}
	return p.preview(ctx, s, previous)
}

// hasReadAll reports whether a job has finished because its input has ended. It cannot resume.
func hasReadAll(j *api.Job) bool {
	return j.Phase == fsm.Finished && len(j.Epochs) > 0 && j.Epochs[len(j.Epochs)-1].Kind == checkpoint.Final
}

// ends reports whether all sources of a job end by themselves.
func (j *Job) ends(connectors *spec.Registry) bool {
	graph := j.graph
	if j.Definition != nil {
		built, err := j.Definition.Build(j.Params)
		if err == nil {
			graph, err = pack.Describe(built)
		}
		if err != nil { // starting it says why
			return false
		}
	}
	drivers := connectors.SourceDrivers()
	return !slices.ContainsFunc(graph.Operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSource && !spec.Ends(drivers[op.Connector.Kind], *op.Connector)
	})
}

// runAgain plans a changed job that has finished.
func (p *Plan) runAgain(s *Step) {
	s.Action, s.submit, s.request.Fresh, s.request.Forget = Rebuild, true, true, nil
	s.Details = append(s.Details, "it has finished, and reads its input again")
	for _, o := range s.job.Outputs {
		if o.Mode == api.WriteView {
			p.replaced[o.Dataset] = true
		} else if o.Mode != api.WriteDeadLetters {
			s.Loses = append(s.Loses, fmt.Sprintf("%s keeps its rows, and gets them again", o.Dataset))
		}
	}
}

// compare reports whether the cluster's job has the code of the project's. If not, it returns that code if it is SQL.
func (p *Plan) compare(ctx context.Context, j *Job, running *api.Job) (previous *sqljob.Job, same bool, err error) {
	if same = running.Pack == j.codeSum(); same || !jobfile.IsSQL(j.File) {
		return nil, same, nil
	}
	stored, err := p.cluster.Flow(ctx, string(running.ID)) // the pack of an SQL job also depends on its past
	if isLost(ctx, err) {
		return nil, false, err
	}
	if err != nil || !sqljob.IsStored(stored.Text) {
		return nil, false, nil // it is another kind of job, and the preview says what that means
	}
	if previous, err = sqljob.Open(p.project.connectors, stored.Text); err != nil {
		return nil, false, err
	}
	return previous, jobfile.Same(previous, j.Definition), nil
}

// isLost reports whether a request got no verdict, as opposed to a refusal.
func isLost(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || slices.ContainsFunc(
		[]api.Code{api.Unavailable, api.Unreachable, api.NoResponse, api.Timeout, api.Internal, api.Unauthenticated},
		func(code api.Code) bool { return errors.Is(err, code) }))
}

// changedParameters names the parameters whose values differ from those that a running job was given.
func changedParameters(j *Job, given map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(j.declared)) {
		now, gives := j.Params[name]
		before, gave := given[name]
		if !gives {
			now = j.declared[name]
		}
		if !gave && j.Definition != nil && !jobfile.IsSQL(j.File) { // only a flow tells its default whatever it is given
			before, gave = j.declared[name], true
		}
		if (gives || gave) && (!gave || before != now) {
			names = append(names, name)
		}
	}
	return names
}

// upload comes before each request that names the pack of a step, because the cluster deletes a pack that it has used.
func (p *Plan) upload(ctx context.Context, s *Step) (err error) {
	s.request.Pack, err = p.ops.Upload(ctx, s.job)
	return err
}

// preview asks the cluster what becomes of the state of a changed job.
func (p *Plan) preview(ctx context.Context, s *Step, previous *sqljob.Job) error {
	ask := func() (api.Preview, error) {
		if err := p.upload(ctx, s); err != nil {
			return api.Preview{}, err
		}
		answer, err := p.cluster.PreviewUpgrade(ctx, s.Name, s.request)
		if err != nil && !isLost(ctx, err) {
			answer.Refused, err = strings.ReplaceAll(err.Error(), s.request.Pack, s.File), nil
		}
		return answer, err
	}
	answer, err := ask()
	if cause := answer.Refused; cause != "" {
		s.request.SkipState = true
		if answer, err = ask(); answer.Refused == "" {
			s.Loses = append(s.Loses, lostState(answer, cause))
		}
	}
	s.Datasets = answer.Changes
	if s.Refused = answer.Refused; err != nil || s.Refused != "" {
		return err
	}
	for _, r := range answer.Readers {
		if !slices.ContainsFunc(p.project.Jobs, func(j *Job) bool { return j.Name == string(r.Pipeline) }) {
			s.Loses = append(s.Loses, fmt.Sprintf("the job %s reads only the appends of %s, and fails when that is replaced", r.Pipeline, r.Table))
		}
	}
	if next, ok := s.job.Definition.(*sqljob.Job); ok && previous != nil {
		u, err := next.After(previous, true)
		if err != nil {
			return err
		}
		for _, view := range u.Replaced {
			p.replaced[lineage.Table(view)] = true
			s.Action, s.awaits, s.Details = Rebuild, true, append(s.Details, view+" is computed from the start of its inputs")
		}
	}
	return nil
}

// lostState says which state an upgrade drops. cause is why the cluster refuses it without consent.
func lostState(answer api.Preview, cause string) string {
	var lost []string
	for _, n := range answer.Nodes {
		if n.Fate == sqljob.Dropped || n.Fate == sqljob.Empty {
			lost = append(lost, fmt.Sprintf("%s (%s)", n.Node, n.Why))
		}
	}
	for _, f := range answer.States {
		switch {
		case answer.Nodes != nil:
		case f.Fate == job.Dropped:
			lost = append(lost, string(f.Operator))
		case len(f.Dropped) > 0:
			lost = append(lost, fmt.Sprintf("%s (the fields %s)", f.Operator, strings.Join(f.Dropped, ", ")))
		}
	}
	if lost == nil {
		return cause
	}
	return "the state of " + strings.Join(slices.Compact(lost), ", ") + " is lost"
}

// planRebuild lets a job compute again the outputs that it cannot keep up to date, because it reads only the appends of
// a table that this plan replaces. It also continues a rebuild that an earlier command began.
func (p *Plan) planRebuild(ctx context.Context, s *Step) error {
	r := api.Rebuild{Kind: s.Kind, Name: s.Name}
	early, _ := p.unfinishedRebuilds()
	if i := slices.IndexFunc(early, func(r api.Rebuild) bool { return r.Name == s.Name }); i >= 0 {
		r = early[i]
	}
	continued := r.ID
	var detail string
	switch outputs, cause := p.cannotFollow(s); {
	case outputs != nil:
		r.ID, r.Tables = rand.Text(), s.job.rebuiltWith(slices.Concat(r.Tables, outputs))
		detail = fmt.Sprintf("it reads only the appends of %s, which is replaced, so it computes %s again", cause, strings.Join(r.Tables, ", "))
	case r.ID == "":
		return nil
	default:
		detail = unfinished(r)
	}
	if s.Refused != "" {
		return nil
	}
	if err := p.upload(ctx, s); err != nil {
		return err
	}
	err := p.ops.Rebuild(ctx, r, &s.request, true)
	switch {
	case isLost(ctx, err):
		return err
	case err != nil:
		if s.Action == "" {
			s.Action = Stop
		}
		s.Loses = append(s.Loses, fmt.Sprintf("%s; that is not possible, so the job fails until weir run --fresh starts it from scratch: %v", detail, err))
		return nil
	}
	p.rebuilds = append(p.rebuilds, r)
	s.Action, s.Details, s.rebuild = Rebuild, append(s.Details, detail), &r
	for _, table := range r.Tables {
		if r.ID != continued { // else the record has its readers too
			p.replaced[lineage.Parse(table)] = true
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
func (p *Plan) cannotFollow(s *Step) (outputs []string, cause api.Dataset) {
	if len(p.replaced) == 0 || s.Action == Create || s.request.Fresh {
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
				breaks := in.AppendsOnly && p.replaced[in.Dataset] && !own[in.Dataset]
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
