package flowjob

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// absentFunctions are functions that other SQL dialects have and flows lack, with what to use instead.
var absentFunctions = []struct{ names, instead string }{
	{"getdate sysdate today", "use now() or current_date()"},
	{"newid gen_random_uuid", "use uuid(), or derive an id from the record, as in md5(concat(a, b))"},
	{"explode unnest posexplode explode_outer", "an expression gives one value; make a row of each element with an each step"},
}

// unknownFunction says what to write in place of a scalar function that does not exist.
func (c *compiler) unknownFunction(name string) string {
	if c.scope().IsAggregate(syntax.NewName(name)) {
		return "an expression sees one row; aggregate rows in a window step, or compare values with greatest and least"
	}
	if c.flow.finder.Library.Routines()[name] != nil {
		return "it is an SQL function of the project, which only a sql step can call"
	}
	for _, f := range absentFunctions {
		if slices.Contains(strings.Fields(f.names), name) {
			return f.instead
		}
	}
	if meant := c.scope().Misspelled(name); meant != "" {
		return fmt.Sprintf("did you mean %q?", meant)
	}
	return "docs/reference/functions.md lists the functions"
}
