package flowjob

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

var retrySettings = []Setting{
	{Name: "times", Type: Whole, Required: true, Doc: "how often a step tries again what another system did not do"},
	{Name: "within", Type: Span, Doc: "the time over which the tries are spread, each after a pause twice as long as the last; 1m by default"},
}

var errorsParts = []string{"retry", "then"}

// readErrors reads what happens to bad records.
func (c *compiler) readErrors() {
	policy := &c.plan.Errors
	switch n := c.readRetry(c.flow.errors); {
	case n == nil || n.Kind == yaml.ScalarNode && n.Value == "fail":
		policy.Action = plan.Fail
	case n.Kind == yaml.ScalarNode && n.Value == "drop":
		policy.Action = plan.Drop
	case n.Kind != yaml.MappingNode:
		c.at(n, "errors are fail (the flow stops), drop (they are counted), or a sink that is the dead-letter queue, such as {files: {path: refused}}")
	default:
		if c.queue = c.readSink("errors", n); c.queue == nil {
			return
		}
		c.openQueue(c.queue)
		c.readQueueFailover()
		policy.Action, policy.Queue = plan.DeadLetter, c.queue.connector()
		for _, s := range c.sources {
			c.checkKeepsRejectedFiles(n, s)
		}
	}
}

// checkKeepsRejectedFiles refuses a source that would delete the only copy of a rejected file. It cannot spare that one,
// because it deletes after a checkpoint, and does not learn what the steps did with each record.
func (c *compiler) checkKeepsRejectedFiles(queue *yaml.Node, s *source) {
	if !s.input.WholeFiles || s.settings.Text("after") != "delete" {
		return
	}
	report := c.at
	if c.flow.stored { // it has been running, and must go on
		report = c.warn
	}
	report(queue, "%s would also delete a file that a step rejects, and its dead letter lacks the content: "+
		"use after: move or after: rename, or leave errors out", s.name)
}

func (c *compiler) openQueue(s *sink) {
	if add := s.spec.AddColumnsOption; add != "" { // a later version may tell more of a record
		s.settings.values[add] = []string{"true"}
	}
	c.openSink(s, s.spec, shapeOf(exec.DeadLetterSchema))
}

// readQueueFailover adds the failover sinks of the dead-letter queue.
func (c *compiler) readQueueFailover() {
	for s := c.queue; s.failover != nil; s = s.failover {
		faults := len(c.All)
		c.openQueue(s.failover)
		if len(c.All) == faults && (!s.canFailOver() || !s.failover.canFailOver()) {
			c.at(s.failoverAt, "a failover needs two sinks that store rows, without roll_interval and success_file: "+
				"change them, or remove it")
		}
		switch {
		case len(c.All) == faults:
			c.plan.Errors.Failover = append(c.plan.Errors.Failover, s.failover.connector())
			continue
		case c.flow.stored: // it has been running without this failover, and must go on
			c.All = c.All[:faults]
		}
		s.failover = nil
		return
	}
}

// ErrorsFailover returns the failover sinks of the sink that Errors returns.
func (f *Flow) ErrorsFailover(params map[string]string) (all []stream.Sink, err error) {
	p, err := f.compile(params)
	if err != nil || p.queue == nil {
		return nil, err
	}
	for _, s := range p.queue.failover.chain() {
		all = append(all, s.out.Stream())
	}
	return all, nil
}

// readRetry reads {retry: ..., then: ...} and returns what stands behind then. Any other n is returned as it is.
func (c *compiler) readRetry(n *yaml.Node) (then *yaml.Node) {
	if n == nil || !slices.ContainsFunc(errorsParts, func(part string) bool { _, ok := find(n, part); return ok }) {
		return n
	}
	for key, value := range yamlfile.Pairs(n) {
		switch {
		case key.Value == "then":
			then = value
		case key.Value == "retry":
			s := c.settings(value, "retry", retrySettings)
			r := plan.Retry{Times: s.Whole("times", 1), Within: s.Span("within", time.Minute)}
			if r.Times < 1 || r.Times > 30 {
				s.Fault("times", "retry tries again 1 to 30 times, not %d", r.Times)
			}
			c.plan.Errors.Retry = r
		case c.flow.connectors.Sink(key.Value) != nil:
			c.at(key, "with retry, the sink goes under then: write then: {%s: ...}", key.Value)
		default:
			c.Unknown(key, "part of errors", errorsParts)
		}
	}
	if retry, ok := find(n, "retry"); ok && len(c.All) == 0 && !c.callsOtherSystems() {
		c.at(retry, "no step or sink here calls another system, and an expression has the same result on every try: remove retry")
	}
	return then
}

// callsOtherSystems reports whether anything in the flow can fail in a way that passes.
func (c *compiler) callsOtherSystems() bool {
	return slices.ContainsFunc(c.sources, func(s *source) bool { return s.input.Source.Polls() }) ||
		slices.ContainsFunc(c.plan.Nodes, is[plan.Lookup]) || slices.ContainsFunc(c.sinks, (*sink).canFailOver)
}

// is reports whether the operator of a node is an Op.
func is[Op plan.Op](n *plan.Node) bool {
	_, ok := n.Op.(Op)
	return ok
}
