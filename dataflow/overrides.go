package dataflow

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// An Override says that a user has skipped or corrected a record. It holds whenever the input is read again.
type Override struct {
	Skip
	// Input is the InputID of the source.
	Input string `json:"input,omitempty"`
	// Record replaces the record. If it is empty, the record is skipped.
	Record string `json:"record,omitempty"`
	// Patch says that Record is a JSON object which replaces only its own fields.
	Patch bool `json:"patch,omitempty"`
	// Letter is the id of the dead letter that was corrected.
	Letter string `json:"letter,omitempty"`
	// Except are the sinks that had already got the original record.
	Except []OperatorID `json:"except,omitempty"`
}

// InputID is equal for sources whose splits have the same records if they have the same names.
func (op *Operator) InputID() string {
	c := op.Connector
	if c == nil {
		return ""
	}
	place := c.Options["connection"]
	if place == "default" {
		place = ""
	}
	for name, value := range c.Options {
		if strings.HasSuffix(name, "bootstrap.servers") {
			place = value
		}
	}
	return fmt.Sprintf("%s-%.4x", c.Kind, sha256.Sum256([]byte(place)))
}

// Overridden returns the sources that an override applies to. These are all generations of the source that it names.
// If the graph has no such source, they are all that may read its input.
func (g *Graph) Overridden(o Override) []OperatorID {
	base := func(name OperatorID) string {
		before, _, _ := strings.Cut(string(name), "@")
		return before
	}
	var named, all []OperatorID
	for i := range g.Operators {
		op := &g.Operators[i]
		if op.Kind != KindSource || op.InputID() != o.Input {
			continue
		}
		all = append(all, op.Name)
		if base(op.Name) == base(o.Source) {
			named = append(named, op.Name)
		}
	}
	if named != nil {
		return named
	}
	return all
}

// SinksAfter returns the sinks that get rows from some operators.
func (g *Graph) SinksAfter(from ...OperatorID) (sinks []OperatorID) {
	reached := slices.Clone(from)
	for i := 0; i < len(reached); i++ {
		for _, e := range g.Edges {
			if e.From != reached[i] || slices.Contains(reached, e.To) {
				continue
			}
			reached = append(reached, e.To)
			if g.Operator(e.To).Kind == KindSink {
				sinks = append(sinks, e.To)
			}
		}
	}
	return sinks
}
