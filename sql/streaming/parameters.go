package streaming

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/syntax"
)

// Unsubstituted is the code of a warning about '${name}' in a query. Its Name is that of the parameter.
const Unsubstituted syntax.Code = "unsubstituted"

// parameterValue returns the value of a parameter that is named at a position, and notes that the job has it.
func (c *compiler) parameterValue(name string, pos int) string {
	value, ok := c.Params[name]
	if !ok {
		value, ok = c.settings.defaults[name]
	}
	if !ok {
		cure := fmt.Sprintf("set it under parameters in weir.yaml, pass --param %s=VALUE, or give it a default with "+
			"SET '%s%[1]s' = 'VALUE'", name, parameterPrefix)
		if near := dataflow.Nearest(name, slices.Sorted(maps.Keys(c.settings.defaults))); near != "" {
			cure = fmt.Sprintf("did you mean %s?", near)
		}
		c.stop(errorAt(pos, BadOption, "the parameter %s has no value: %s", name, cure))
	}
	c.job.Parameters[name] = value
	return value
}

// withValues returns statements with a string literal in place of each :name. So the plan and the definitions of views
// have the values, and no value is ever parsed.
func (c *compiler) withValues(written []syntax.Statement) (statements []syntax.Statement) {
	for _, s := range written {
		statements = append(statements, syntax.Replace(s, func(n syntax.Node) syntax.Node {
			p, ok := n.(*syntax.Param)
			if !ok {
				return nil
			}
			value := &syntax.Literal{Span: p.Span} // NULL after a mistake
			c.attempt(func() {
				if p.Name == "" {
					c.refuse(p, "the parameters of a job have names: write :name")
				}
				value.Value, value.Kind = c.parameterValue(p.Name, p.From), syntax.String
			})
			return value
		}))
	}
	return statements
}

// checkReferences reports '${name}' in the queries of a file, where it is only text. That is a mistake if the file
// declares the parameter and has no other use for it. Otherwise the text may be meant, as it is in a template.
func (c *compiler) checkReferences(written []syntax.Statement) {
	for _, s := range written {
		for _, e := range References(s) {
			_, declared := c.settings.defaults[e.Name]
			_, used := c.job.Parameters[e.Name]
			_, given := c.Params[e.Name]
			if declared && !used {
				c.report(e)
			} else if used || given {
				c.job.Warnings = append(c.job.Warnings, e)
			}
		}
	}
}

// References returns a warning for each ${name} in the string literals of a tree. Options have no literals.
func References(tree syntax.Node) (all []*syntax.Error) {
	comments := map[syntax.Node]bool{}
	syntax.Walk(tree, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.CreateFunction, *syntax.RefreshView: // their literals are code
			return false
		case *syntax.CreateMaterialized:
			comments[n.Comment] = true
		case *syntax.CreateFlow:
			comments[n.Comment] = true
		case *syntax.CreateView:
			comments[n.Comment] = true
		case *syntax.DeclareTable:
			comments[n.Comment] = true
		case *syntax.ColumnDef:
			comments[n.Comment] = true
		case *syntax.Literal:
			if !comments[n] {
				all = append(all, ReferencesIn(n.Value, n.From)...)
			}
		}
		return true
	})
	return all
}

// ReferencesIn is References for one string at a position.
func ReferencesIn(text string, pos int) (all []*syntax.Error) {
	for _, m := range reference.FindAllStringSubmatch(text, -1) {
		e := errorAt(pos, Unsubstituted,
			"%s in a query is only text: for the value of the parameter, write :%s outside of quotes", m[0], m[1])
		e.Name = m[1]
		all = append(all, e)
	}
	return all
}
