package resolve

import (
	"github.com/weirstream/weir/internal/syntax"
)

// watchOuter returns a function that lists the outer columns which the block has read since, in some of its clauses.
func (s *scope) watchOuter(clauses ...syntax.Node) func() []*Column {
	b, before, mentioned := s.block, Reads(s.block.Outer), s.outerNames(clauses)
	b.Outer = nil
	return func() []*Column {
		read := b.Outer
		b.Outer = before.with(read...)
		return mentioned.with(read...)
	}
}

// outerNames applies the rule OuterByName. It returns the outer columns whose names occur in some clauses, in the
// written order, even where a nested subquery has a column of that name.
func (s *scope) outerNames(clauses []syntax.Node) (found Reads) {
	if s.outer == nil || !s.Scope.Rules().OuterByName {
		return nil
	}
	note := func(x *syntax.Column) {
		at, c, fields := s.lookup(x)
		if at == s || c == nil {
			return
		}
		if name, ok := at.afterGrouping(x, *c, fields).(*syntax.Column); ok {
			found = found.with(s.pinned(name))
		}
	}
	for _, clause := range clauses {
		syntax.Walk(clause, func(n syntax.Node) bool {
			if x, ok := n.(*syntax.Column); ok {
				_ = s.try(func() { note(x) }) // a name that is ambiguous here is none of them
			}
			return true
		})
	}
	return found
}
