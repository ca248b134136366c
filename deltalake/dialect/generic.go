package dialect

import (
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// isGeneric reports whether a declared function, which may be nil, takes any arguments, as those of PySpark do.
func isGeneric(f *expr.Function) bool {
	return f != nil && f.External() != nil && f.External().Parameters == nil
}

// genericFunction returns the entry of a generic function. Its calls have one struct, whose first field has the time
// zone and the names of the last arguments. Stored plans have this form.
//
//	f(a, scale => b)  =>  f(struct('UTC,scale', a, b))
//	aggregate(a, b)   =>  aggregate(struct('UTC', collect_list(struct(a, b))))
func genericFunction(f *expr.Function) *function {
	takes := signature{params: []param{{letter: 'x'}}, repeats: true, anyNames: true}
	if !f.External().Aggregates {
		return &function{signature: takes, bind: func(c *call) value { return c.callGeneric(f, c.args) }}
	}
	takes.least = 1
	return &function{signature: takes, kind: Aggregate, ordered: true, aggregate: func(c *aggregateCall) {
		c.args = []value{c.tuple(c.x, c.args...)}
		c.collectArray()
		c.finish(func(rows []value) value { return c.callGeneric(f, rows) })
	}}
}

func (c *call) callGeneric(f *expr.Function, args []value) value {
	header := c.ZoneName()
	for _, arg := range c.x.Args {
		if named, ok := arg.(*syntax.NamedArg); ok {
			header += "," + named.Name.Name
		}
	}
	packed := c.tuple(c.x, append([]value{textLiteral(header)}, args...)...)
	e, err := c.declared.Call(f.External().ID, packed.e)
	c.check(c.x, TypeMismatch, err)
	v := made(e, f.Type, []value{packed})
	v.varies = true
	return v
}
