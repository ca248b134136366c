package plan

import (
	"fmt"
	"strings"
)

// Explain describes a plan for people: each node with its operator, inputs, columns, key, change mode and state.
func (p *Plan) Explain() string {
	var b strings.Builder
	for _, n := range p.Nodes {
		fmt.Fprintf(&b, "%s: %s\n", n.Name, n.Op)
		var inputs, columns []string
		for _, in := range n.Inputs {
			inputs = append(inputs, in.Name)
		}
		for _, f := range n.Schema.Fields {
			columns = append(columns, fmt.Sprint(f.Name, " ", f.Type))
		}
		if inputs != nil {
			fmt.Fprintf(&b, "  from: %s\n", list(inputs))
		}
		fmt.Fprintf(&b, "  columns: %s\n  changes: %s", list(columns), n.Mode)
		if n.Key != nil {
			fmt.Fprintf(&b, ", key: %s", list(n.Key))
		}
		b.WriteByte('\n')
		if s := p.StateOf(n); s.Keeps != "" {
			fmt.Fprintf(&b, "  state: %s\n  freed: %s", s.Keeps, s.Freed)
			if s.Unbounded {
				b.WriteString(", so it grows without bound")
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}
