package pipeline

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// Order moves the first definition of each name before the first statement that uses it. Statements that are in such
// an order already keep it, and so do their plans. An error is at the name that closes a cycle.
func Order(written []syntax.Statement) (ordered []syntax.Statement, cycles []*syntax.Error) {
	definitions := map[string]syntax.Statement{}
	drops := map[string][]syntax.Statement{} // that precede a definition, and move with it
	for _, s := range written {
		if name := key(defined(s)); name != "" && definitions[name] == nil {
			definitions[name] = s
		} else if drop, ok := s.(*syntax.Drop); ok && definitions[key(drop.Name)] == nil {
			drops[key(drop.Name)] = append(drops[key(drop.Name)], s)
		}
	}
	var path []syntax.Statement
	seen := map[syntax.Statement]bool{}
	var visit func(s syntax.Statement)
	visit = func(s syntax.Statement) {
		if s == nil || seen[s] {
			return
		}
		seen[s], path = true, append(path, s)
		for _, drop := range drops[key(defined(s))] {
			visit(drop)
		}
		for _, name := range uses(s) {
			input := definitions[key(name)]
			if i := slices.Index(path, input); i >= 0 && input != s {
				cycles = append(cycles, cycleAt(name, path[i:]))
			}
			visit(input)
		}
		path, ordered = path[:len(path)-1], append(ordered, s)
	}
	for _, s := range written {
		visit(s)
	}
	return ordered, cycles
}

// uses returns the names that must be defined before a statement is bound. A view with a schedule is never bound.
func uses(s syntax.Statement) (names []syntax.Name) {
	if isScheduled(s) {
		return nil
	}
	for _, t := range Tables(s) {
		names = append(names, t.Name)
	}
	syntax.Walk(s, func(n syntax.Node) bool {
		if insert, ok := n.(*syntax.Insert); ok {
			names = append(names, insert.Table)
		}
		return true
	})
	return names
}

func cycleAt(name syntax.Name, cycle []syntax.Statement) *syntax.Error {
	var steps []string
	for _, s := range cycle[1:] {
		steps = append(steps, defined(s).String())
	}
	return errorAt(name[len(name)-1].From, syntax.Refused, "%s reads %s, which reads %[1]s: remove a step of this cycle",
		name, strings.Join(steps, ", which reads "))
}
