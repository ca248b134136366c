package node

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
)

// reveal gives the subtasks of a Deploy the secrets that its parameters, settings and connectors name.
// The message is others' too: what is changed is copied.
func reveal(s *secret.Store, d control.Deploy) (_ control.Deploy, err error) {
	if d.Params, err = s.RevealAll(d.Params); err != nil {
		return d, err
	}
	if d.Settings, err = s.RevealAll(d.Settings); err != nil {
		return d, err
	}
	defaults, err := s.RevealAll(d.Plan.Graph.Params) // which name secrets too
	if err != nil {
		return d, err
	}
	for name, value := range defaults {
		if _, given := d.Params[name]; !given && value != d.Plan.Graph.Params[name] {
			if d.Params == nil {
				d.Params = map[string]string{}
			}
			d.Params[name] = value
		}
	}
	d.Plan.Graph.Operators = slices.Clone(d.Plan.Graph.Operators)
	for i := range d.Plan.Graph.Operators {
		op := &d.Plan.Graph.Operators[i]
		if op.Connector == nil {
			continue
		}
		c := *op.Connector
		if c.Options, err = s.RevealAll(c.Options); err != nil {
			return d, err
		}
		op.Connector = &c
	}
	return d, nil
}

// flowSettings returns a copy of the settings for flows, whose steps open the lake by themselves.
func flowSettings(s *secret.Store, all map[string]string) map[string]string {
	all = maps.Clone(all)
	if lake, err := s.Reveal(all["lake.root"]); err == nil { // else no agent starts
		all["lake.root"] = lake
	}
	return all
}

// reword passes what a message has for people to read through say.
func reword(m control.Message, say func(string) string) control.Message {
	switch m := m.(type) {
	case control.Failed:
		m.Reason = say(m.Reason)
		return m
	case control.Prepared:
		m.Refused = say(m.Refused)
		return m
	case control.Declined:
		m.Reason = say(m.Reason)
		return m
	case control.CommitFailed:
		m.Reason = say(m.Reason)
		return m
	case control.Committed:
		m.Result = say(m.Result)
		return m
	case control.Ready:
		m.Notes = slices.Clone(m.Notes)
		for i := range m.Notes {
			m.Notes[i] = say(m.Notes[i])
		}
		return m
	case control.Report:
		m.Operators = slices.Clone(m.Operators)
		for i := range m.Operators {
			op := &m.Operators[i]
			op.HeldBy, op.HotKey, op.Outside = secret.WithoutLogin(say(op.HeldBy)), say(op.HotKey), say(op.Outside)
			counts := make(map[string]int64, len(op.Counts))
			for name, n := range op.Counts {
				counts[say(name)] += n
			}
			op.Counts = counts
		}
		m.Samples = slices.Clone(m.Samples)
		for i := range m.Samples {
			s := &m.Samples[i]
			s.Rows = slices.Clone(s.Rows)
			for n, row := range s.Rows {
				s.Rows[n] = shorten(say(row)) // in this order: half a secret would be found by nobody
			}
		}
		return m
	}
	return m
}

// mostShown is how much of a row of a sample is shown.
const mostShown = 2000

func shorten(row string) string {
	if len(row) <= mostShown {
		return row
	}
	return strings.ToValidUTF8(row[:mostShown], "") + " …"
}

// say makes a text one that can be read far from this node: without secrets, and with the name
// of the node where that is what it is about.
func (a *agent) say(text string) string {
	text = a.secrets.Hide(text)
	if !strings.Contains(text, syscall.ENOSPC.Error()) || !strings.Contains(text, a.dir) {
		return text
	}
	node, _, _ := strings.Cut(a.ledger.Node, ".")
	return fmt.Sprintf("the disk of %s is full: make room for %s there: %s", cmp.Or(node, "the job manager"), a.dir, text)
}
