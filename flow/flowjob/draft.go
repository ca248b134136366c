package flowjob

import (
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A Draft is the part of a flow that can run while the flow is still being written: its valid sources, the steps before
// the first mistake, and the valid sinks if all steps are valid. Its rows keep the fields that no later step needs.
type Draft struct {
	Errors []error // the mistakes of the whole text; those with a position are Faults
	Stages []Stage

	flow *Flow
	plan *plan.Plan
	taps map[*plan.Node]string
}

// A Role is the kind of a Stage.
type Role string

// The roles.
const (
	SourceRole Role = "source"
	StepRole   Role = "step"
	SinkRole   Role = "sink"
)

// A Stage is a source, a step or a sink of a Draft.
type Stage struct {
	Role  Role
	Index int // among the parts of that role in the file
	Name  string

	Outputs []string // the operators of Draft.Job that emit its rows
	Steps   []string // the names by which its dead letters refer to it
	Refused error    // why DraftOptions.Admit does not let the step run

	Input *spec.Input // of a source
	Given [][]byte    // the records that the flow's tests give a source
}

// DraftOptions are the options of ParseDraft.
type DraftOptions struct {
	Options
	Params map[string]string
	// Reveal returns parameters with the values of the secrets that they name.
	Reveal func(map[string]string) (map[string]string, error)
	// Admit returns why an operator, which may call Python functions, must not run. The draft then ends at its step.
	Admit func(op plan.Op, python bool) error
}

// ParseDraft reads a flow that may be unfinished or have mistakes.
func ParseDraft(o DraftOptions, file string, text []byte) *Draft {
	f, err := readParts(o.Options, file, Written(text))
	d := &Draft{flow: f}
	d.note(err)
	if f.sources == nil || !f.oneSource && f.sources.Kind != yaml.MappingNode {
		return d
	}
	if f.sinks == nil || !f.oneSink && f.sinks.Kind != yaml.MappingNode {
		f.sinks, f.oneSink = &yaml.Node{Kind: yaml.MappingNode}, false
	}
	if f.steps != nil && f.steps.Kind != yaml.SequenceNode {
		f.steps = nil
	}
	params := f.Parameters(o.Params)
	if d.note(f.findFunctions(o.Options)) || d.note(f.checkParams(params)) {
		return d
	}
	_, err = f.compile(params)
	d.note(err)
	if params, err = o.Reveal(params); d.note(err) {
		return d
	}
	p := &drafter{Draft: d, admit: o.Admit, params: params, badSinks: map[string]bool{}}
	if f.steps != nil {
		p.steps = len(f.steps.Content)
	}
	for done := false; !done; {
		done = p.try()
	}
	d.addGiven()
	return d
}

// note keeps an error, and reports whether there is one.
func (d *Draft) note(err error) bool {
	if err != nil {
		d.Errors = append(d.Errors, err)
	}
	return err != nil
}

func (d *Draft) addGiven() {
	cases, _ := d.flow.Cases() // mistakes in tests do not keep a flow from running
	for i := range d.Stages {
		for _, c := range cases {
			if s := &d.Stages[i]; s.Role == SourceRole {
				s.Given = append(s.Given, c.Given[s.Name]...)
			}
		}
	}
}

// Python returns the runtime of the draft's Python functions. It is nil if there are no stages.
func (d *Draft) Python() *udf.Runtime { return d.flow.python }

// Job makes a job for tests. The sources in live take the records of their drivers, and the others those of tests.
// params replace the references to secrets that steps have.
func (d *Draft) Job(lake string, live map[string]bool, params map[string]string) (spi.Job, error) {
	if len(d.Stages) == 0 {
		return nil, errors.New("the flow has no valid source")
	}
	return stream.Build(params, func(g *stream.Graph) error {
		f := d.flow
		_, err := exec.Build(g, d.plan, exec.Options{
			Pipeline: f.Name, Connectors: f.connectors, Lake: lake, Functions: f.used, Python: f.python, Test: true, Live: live, Taps: d.taps,
		})
		return err
	})
}

// A drafter compiles less and less of a flow, until that has no mistake. It starts again each time, because the fields
// that a part needs decide which records the sources reject.
type drafter struct {
	*Draft
	admit  func(op plan.Op, python bool) error
	params map[string]string

	steps    int // how many are compiled
	refused  *Stage
	badSinks map[string]bool
}

// try fills the draft, or leaves out a part and returns false.
func (p *drafter) try() bool {
	c := p.read()
	p.Stages, p.plan, p.taps = nil, &c.plan, map[*plan.Node]string{}
	if len(c.sources) == 0 {
		return true
	}
	d := c.demand()
	d.rest = d.rest || slices.ContainsFunc(c.sources, (*source).isOpen)
	c.chooseChanges(d)
	rows := c.planSources(d)
	if rows == nil {
		return p.leaveOutLast(c)
	}
	for i, s := range c.sources {
		stage := Stage{Role: SourceRole, Index: max(0, slices.Index(keysOf(c.flow.sources), s.name)), Name: s.name, Steps: []string{s.name}, Input: s.input}
		p.add(stage, c.plan.Nodes[i])
	}
	for i, s := range c.steps {
		if rows = p.planStep(i, s, rows); rows == nil {
			p.steps = i
			return false
		}
	}
	if p.refused != nil && p.refused.Index == len(c.steps) {
		p.Stages = append(p.Stages, *p.refused)
	}
	for _, s := range c.sinks {
		before := len(c.plan.Nodes)
		if !c.clean(func() { c.planSink(s, rows) }) || s.out == nil {
			p.badSinks[s.name] = true
			return false
		}
		index := max(0, slices.Index(keysOf(c.flow.sinks), s.name))
		if err := p.admitBranch(s); err != nil {
			p.note(fmt.Errorf("sink %s: %w", s.name, err))
			p.badSinks[s.name] = true
			return false
		}
		p.add(Stage{Role: SinkRole, Index: index, Name: s.name, Outputs: []string{s.name}, Steps: stepsOf(c.plan.Nodes[before:])})
	}
	return true
}

// admitBranch returns why a step of a sink must not run.
func (p *drafter) admitBranch(to *sink) error {
	for _, s := range to.steps {
		for _, n := range s.planned {
			if err := p.admit(n.Op, s.flow.used.CalledBy(plan.Exprs(n.Op)) != nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// read returns a compiler with the parts that are not known to have mistakes.
func (p *drafter) read() *compiler {
	c := p.flow.newCompiler(p.params)
	complete := c.readSources()
	c.sources = slices.DeleteFunc(c.sources, func(s *source) bool { return s.faulty })
	c.readSteps()
	if i := slices.IndexFunc(c.steps, func(s *step) bool { return s.action == nil }); i >= 0 {
		p.steps = min(p.steps, i)
	}
	if !complete {
		p.steps = 0
	}
	if complete && p.steps == len(c.steps) {
		c.readSinks()
	}
	c.steps = c.steps[:p.steps]
	c.sinks = slices.DeleteFunc(c.sinks, func(first *sink) bool {
		return p.badSinks[first.name] || slices.ContainsFunc(first.chain(), func(s *sink) bool { return s.faulty })
	})
	return c
}

// leaveOutLast is for sources that cannot give what is wanted of them. It returns true if only they are left.
func (p *drafter) leaveOutLast(c *compiler) bool {
	switch {
	case len(c.sinks) > 0:
		p.badSinks[c.sinks[len(c.sinks)-1].name] = true
	case p.steps > 0:
		p.steps--
	default:
		return true
	}
	return false
}

// planStep returns nil for a step that has a mistake or is refused.
func (p *drafter) planStep(i int, s *step, in *shape) (out *shape) {
	logical := &s.compiled.plan
	before := len(logical.Nodes)
	if !s.clean(func() { out = s.action.plan(s, in) }) || out == nil {
		return nil
	}
	stage := Stage{Role: StepRole, Index: i, Name: s.name, Steps: stepsOf(logical.Nodes[before:])}
	for _, n := range logical.Nodes[before:] {
		if stage.Refused = p.admit(n.Op, s.flow.used.CalledBy(plan.Exprs(n.Op)) != nil); stage.Refused != nil {
			p.refused = &stage
			return nil
		}
	}
	last := []*plan.Node{out.node}
	if r, ok := out.node.Op.(router); ok {
		last = nil
		for _, to := range r.Outputs() {
			last = append(last, s.add(s.value, "", s.name+" output "+to, plan.Branch{Output: to}, out.node))
		}
	}
	p.add(stage, last...)
	return out
}

// add adds a stage whose rows are those of some nodes.
func (p *drafter) add(s Stage, nodes ...*plan.Node) {
	for _, n := range nodes {
		if p.taps[n] == "" {
			p.taps[n] = fmt.Sprint("preview of ", len(p.taps))
		}
		s.Outputs = append(s.Outputs, p.taps[n])
	}
	p.Stages = append(p.Stages, s)
}

func stepsOf(nodes []*plan.Node) (steps []string) {
	for _, n := range nodes {
		steps = append(steps, n.Step, n.Name)
	}
	return steps
}
