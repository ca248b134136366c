package project

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A jobPlanner plans the steps of jobs.
type jobPlanner struct {
	*basis
	names  *namePlanner
	tables *tablePlanner

	deployed map[string]*sqljob.Job // the cluster's version of each SQL job whose pack is not the project's
	rebuilds []api.Rebuild          // as in api.Project
}

// planJobs plans the jobs in the order of their dependencies. It goes on after a job with an open question, so that the
// cluster is asked about independent jobs at once.
func (p *jobPlanner) planJobs() error {
	undecided := map[api.Dataset]bool{}
	for _, j := range p.project.Jobs {
		if !p.selects(api.JobResource, j.Name) {
			continue
		}
		s := &Step{Kind: api.JobResource, Name: j.Name, File: j.File, job: j, request: p.project.Request(j)}
		uses := datasetsOf(slices.Concat(j.Outputs, p.owned[key{s.Kind, s.Name}].Outputs))
		err := errOpen
		if !slices.ContainsFunc(uses, func(d api.Dataset) bool { return undecided[d] }) {
			err = p.planJob(s)
		}
		if errors.Is(err, errOpen) || p.facts.guessing {
			for _, o := range j.Outputs {
				undecided[o.Dataset] = o.Mode != api.WriteDeadLetters
			}
			p.facts.guessing = false
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", j.File, err)
		}
		p.names.describeRename(s)
		p.guardSwitchedInputs(s)
		p.guardSharedTables(s)
		if s.Action != "" {
			p.tables.noteOutputs(p.add(s))
		}
	}
	return nil
}

// planJob decides what brings one job in line with its file, and with its tables as the earlier steps leave them. It
// leaves the action empty if nothing is to be done.
func (p *jobPlanner) planJob(s *Step) error {
	differs := p.chooseAction(s)
	p.nameTables(s)
	snapshots, err := p.checkSystems(s, differs)
	if err != nil {
		return err
	}
	differs = differs || snapshots
	if !differs {
		if differs, err = p.followRestores(s); err != nil {
			return err
		}
	}
	if s.submit {
		if err := errors.Join(p.tables.noteMirrors(s), p.tables.planWrittenTables(s)); err != nil {
			return err
		}
	}
	differs = p.followTables(s, differs) || differs
	p.describeOptions(s)
	if err := p.checkBounds(s); err != nil {
		return err
	}
	p.takeViews(s)
	p.resumeAfterViews(s)
	if err := p.guardSecondRun(s); err != nil {
		return err
	}
	resumes := s.submit && !s.live && (s.Action != Create || p.hasWritten(s.Name))
	if (differs || resumes) && !s.request.Fresh && s.Refused == "" {
		if err := p.preview(s); err != nil {
			return err
		}
	}
	if err := p.planRebuild(s); err != nil {
		return err
	}
	p.moveOutputs(s)
	p.resumeInserts(s)
	switch {
	case s.Datasets != nil || !s.submit:
	case s.Action == Create:
		p.describeOutputs(s, api.WayCreate, "it is new")
		if err := p.examineTopics(s); err != nil {
			return err
		}
	case differs && !jobfile.RunsSQL(s.File):
		p.describeOutputs(s, api.WayContinue, "the job continues at its position, and the rows that it has written stay")
	}
	if err := p.previewMoves(s); err != nil {
		return err
	}
	return p.takeSinks(s)
}

// hasWritten reports whether the project has had a job, which may have been removed and forgotten since.
func (p *basis) hasWritten(job string) bool {
	return slices.Contains(slices.Collect(maps.Values(p.before.Writers)), job)
}

// chooseAction compares a job with the cluster's, and reports whether that has other code or parameters.
func (p *jobPlanner) chooseAction(s *Step) (differs bool) {
	j, running := s.job, p.facts.jobs[s.Name]
	was, owned := p.owned[key{s.Kind, s.Name}]
	code, options, _ := strings.Cut(was.Digest, "/")
	p.resetInterval(s, options)
	if running == nil { // it is new, or it ended so long ago that the cluster no longer lists it
		switch {
		case code == "":
			s.Action, s.submit = Create, true
		case !j.ends(p.project.connectors):
			s.Action, s.submit = Start, true
			return !strings.HasPrefix(j.digest(), code)
		case !strings.HasPrefix(j.digest(), code) && !p.wasApplied(j):
			p.runAgain(s)
		}
		return false
	}
	switch same := p.hasCode(running, j); {
	case !same && owned && changesOfSQL(p.before.SQL, new(p.project.SQL())) != nil:
		s.Details = append(s.Details,
			"its code, or the dialect, mode, time zone or time travel that it takes, has changed")
	case !same:
		s.Details = append(s.Details, "its code has changed")
	case p.isOutgrown(j, code):
		s.Details = append(s.Details, "the tables that it reads have changed")
	}
	if changed := changedParameters(j, running.Params); changed != nil {
		s.Details = append(s.Details, "other values of "+strings.Join(changed, ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(running.Params)) {
		if _, given := j.Params[name]; !given {
			s.request.Forget = append(s.request.Forget, name)
		}
	}
	differs = s.Details != nil
	if differs && !owned {
		s.Loses = append(s.Loses, "it replaces a job of that name which the project does not have now")
	}
	s.live = !running.Phase.Terminal()
	switch finished := hasReadAll(running) && j.ends(p.project.connectors); {
	case finished && differs:
		p.runAgain(s)
		return true
	case finished:
	case !s.live:
		s.Action, s.submit, s.Details = Start, true, append(s.Details, resumesAfter(running))
	case running.Denied != "":
		s.Action, s.submit = Change, true
		s.Details = append(s.Details, "its submitter has lost a privilege, so it is suspended, and goes on with yours")
	case running.Has(model.SubmitterUnknown):
		s.Action, s.submit = Change, true
		s.Details = append(s.Details, "its submitter is unknown, so it goes on with your privileges")
	case differs || options != j.optionsDigest():
		s.Action, s.submit = Change, true
	}
	if views := p.unfinishedOutputs(running); views != nil && !differs {
		s.Action, s.awaits = Rebuild, true
		s.Details = append(s.Details, "it is still rebuilding "+strings.Join(views, ", "))
		p.tables.noteUnfinished(s.Name, &running.Plan.Graph)
	}
	if s.Action == "" && !owned {
		s.Action = Adopt
	}
	return differs
}

// unfinishedOutputs returns those whose rows a job has yet to replace. Its graph does not show the last commit of a
// rebuild, or a start from scratch, for which an interrupted apply may have been waiting.
func (p *jobPlanner) unfinishedOutputs(j *api.Job) []string {
	staged := sqljob.Rebuilding(&j.Plan.Graph)
	if staged != nil || p.before.State != api.Applying || j.Phase.Terminal() || j.Phase == fsm.Suspended {
		return staged
	}
	if len(j.Sinks) == 0 && isFailing(j) { // nothing says that the apply has changed it, and it may never commit
		return nil
	}
	return sqljob.Unpublished(&j.JobInfo)
}

// noteUnfinished notes the tables whose rows a running job is about to replace.
func (p *tablePlanner) noteUnfinished(job string, g *dataflow.Graph) {
	for _, op := range g.Operators {
		for _, d := range p.deployedDatasets(job, op) {
			announced := slices.ContainsFunc(p.before.Waiting, func(w api.Wait) bool { return w.Replaced && w.Table == d.Name })
			if sqljob.IsStaged(&op) || op.Kind == dataflow.KindSink && announced {
				p.replaced[d] = true
			}
		}
	}
}

func resumesAfter(j *api.Job) string {
	return fmt.Sprintf("it is %s, and resumes from its last checkpoint if it has one", j.Phase)
}

// isFailing reports whether a live job may be unable to take a savepoint.
func isFailing(j *api.Job) bool {
	return j.Phase == fsm.Running && j.HeldUp() != "" || j.Phase != fsm.Running && j.Restarts > 0
}

// hasReadAll reports whether a job has finished because its input has ended. It cannot resume.
func hasReadAll(j *api.Job) bool {
	return j.Phase == fsm.Finished && len(j.Epochs) > 0 && j.Epochs[len(j.Epochs)-1].Kind == checkpoint.Final
}

// operators returns those of a job, or nil if it cannot be built. Starting it then says why.
func (j *Job) operators() []dataflow.Operator {
	if j.Definition == nil {
		return j.graph.Operators
	}
	built, err := j.Definition.Build(j.Params)
	if err != nil {
		return nil
	}
	graph, _ := pack.Describe(built)
	return graph.Operators
}

// ends reports whether all sources of a job end by themselves.
func (j *Job) ends(connectors *spec.Registry) bool {
	operators, drivers := j.operators(), connectors.SourceDrivers()
	return operators != nil && !slices.ContainsFunc(operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSource && !spec.Ends(drivers[op.Connector.Kind], *op.Connector)
	})
}

// readDeployed finds the SQL jobs whose packs are not the project's. Such a pack also depends on the job's past. For
// another kind of job, the preview says what that means.
func (p *jobPlanner) readDeployed() (failure error) {
	p.deployed = map[string]*sqljob.Job{}
	for _, j := range p.project.Jobs {
		running := p.facts.jobs[j.Name]
		if running == nil || !jobfile.RunsSQL(j.File) || hasPack(running, j) {
			continue
		}
		var err error
		p.deployed[j.Name], err = ask[*sqljob.Job](p.facts, question{About: aboutCode, Name: string(running.ID)})
		if err != nil && failure == nil {
			failure = fmt.Errorf("%s: %w", j.File, err)
		}
	}
	return failure
}

func hasPack(running *api.Job, j *Job) bool {
	return running.Pack == j.codeSum()
}

// hasCode reports whether the cluster's job runs what the user has written.
func (p *jobPlanner) hasCode(running *api.Job, j *Job) bool {
	if previous := p.deployed[j.Name]; previous != nil {
		return jobfile.Same(previous, j.Definition)
	}
	return hasPack(running, j) || j.isRenamedFlow(running) || p.runsSameFlow(running, j)
}

// changedParameters names the parameters whose values differ from those that a running job was given.
func changedParameters(j *Job, given map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(j.declared)) {
		now, gives := j.Params[name]
		before, gave := given[name]
		if !gives {
			now = j.declared[name]
		}
		if !gave && j.Definition != nil && !jobfile.RunsSQL(j.File) { // only a flow tells its default whatever it is given
			before, gave = j.declared[name], true
		}
		if (gives || gave) && (!gave || before != now) {
			names = append(names, name)
		}
	}
	return names
}

// question returns one about the request of a step, as that is now.
func (s *Step) question(about subject) question {
	return question{About: about, Name: s.Name, Request: new(s.request), job: s.job}
}

// ask returns what the cluster would do with the request of a step. A refusal is no error.
func (p *jobPlanner) ask(s *Step) (api.Preview, error) { return p.askPreview(s.question(aboutPreview)) }

func (p *jobPlanner) askPreview(q question) (api.Preview, error) {
	answer, err := ask[api.Preview](p.facts, q)
	return deepCopy(answer), err
}

// preview asks the cluster what becomes of the state and the outputs of a job, and what needs consent.
func (p *jobPlanner) preview(s *Step) error {
	answer, err := p.ask(s)
	if answer.Restart != nil {
		return p.restart(s, answer.Restart)
	}
	if answer.Refused != "" {
		answer, err = p.askWithConsent(s)
	}
	s.Datasets, s.exceptions = answer.Changes, answer.Exceptions
	if s.Refused = answer.Refused; err != nil || s.Refused != "" {
		return err
	}
	for _, r := range answer.Readers {
		p.tables.replaced[lineage.Table(r.Table)] = true
		if _, owned := p.owned[key{s.Kind, string(r.Pipeline)}]; !owned &&
			!slices.ContainsFunc(p.project.Jobs, func(j *Job) bool { return j.Name == string(r.Pipeline) }) {
			s.Loses = append(s.Loses, lostReader(r))
		}
	}
	rebuilds := false
	s.request.Ways = waysOf(answer)
	for _, c := range answer.Changes {
		computed := c.View && (c.Way == api.WayCreate || c.Way == api.WayDerive)
		rebuilds = rebuilds || c.Way == api.WayRebuild || c.Way == api.WayLoseHistory || computed
	}
	if rebuilds && s.Action != Create {
		s.Action = Rebuild
	}
	s.awaits = s.awaits || rebuilds || answer.Changes != nil
	return nil
}

func lostReader(r model.Reader) string {
	return fmt.Sprintf("the job %s reads only the appends of %s, and fails when that is replaced", r.Pipeline, r.Table)
}

// askWithConsent asks whether a request that was refused passes if it may lose state, and notes what it loses.
func (p *jobPlanner) askWithConsent(s *Step) (api.Preview, error) {
	s.request.SkipState = true
	forced, err := p.ask(s)
	if err != nil || forced.Refused != "" {
		return forced, err
	}
	s.request.SkipState = false
	again := s.question(aboutPreview)
	again.Again = true // the refusal may have had a passing cause, such as a timeout
	plain, err := p.askPreview(again)
	if err != nil || plain.Refused == "" {
		return plain, err
	}
	s.request.SkipState = true
	p.riskState(s, forced, plain.Refused)
	return forced, nil
}

// waysOf returns the ways of a preview, so that the upgrade takes no worse ones.
func waysOf(answer api.Preview) map[string]api.Way {
	ways := map[string]api.Way{}
	for _, c := range answer.Changes {
		ways[c.Name] = c.Way
	}
	return ways
}

// riskState notes what an upgrade loses. cause is why the cluster refuses it without consent.
func (p *jobPlanner) riskState(s *Step, answer api.Preview, cause string) {
	before, kept := len(s.Loses), keptBy(s.job.Outputs)
	for _, c := range answer.Changes {
		datasets := []api.Dataset{s.job.datasetOf(c)}
		if c.Way == api.WayRemove && !c.View { // its name is that of a table which the file no longer declares
			datasets = slices.DeleteFunc(keptBy(p.owned[key{s.Kind, s.Name}].Outputs),
				func(d api.Dataset) bool { return slices.Contains(kept, d) })
		}
		for _, loss := range c.Loses {
			s.risks(loss, datasets...)
		}
	}
	if len(s.Loses) == before {
		s.risks(lostState(answer, cause))
	}
}

// lostState says which state an upgrade drops. cause is why the cluster refuses it without consent.
func lostState(answer api.Preview, cause string) string {
	var lost []string
	for _, n := range answer.Nodes {
		if n.Fate == change.Dropped || n.Fate == change.Empty {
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
	if lost == nil || answer.Changes != nil {
		return cause
	}
	return "the state of " + strings.Join(slices.Compact(lost), ", ") + " is lost"
}
