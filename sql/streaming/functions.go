package streaming

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/udf"
)

// python is the Python functions of a file.
type python struct {
	scope    *udf.Scope
	declared map[string]*syntax.CreateFunction // by name in lower case
}

// readFunctions declares the functions of the file. Each holds for the whole file, wherever it stands.
func (c *compiler) readFunctions(at udf.Source, statements []syntax.Statement) {
	c.python = python{udf.NewScope(c.Library), map[string]*syntax.CreateFunction{}}
	for _, statement := range statements {
		s, ok := statement.(*syntax.CreateFunction)
		if !ok {
			continue
		}
		if key := strings.ToLower(s.Name.Name); c.python.declared[key] != nil {
			c.report(errorAt(s.Name.From, syntax.Duplicate, "the function %s is declared twice: give one of the two another name", s.Name.Name))
		} else if _, err := c.python.scope.Declare(s, at); err != nil {
			c.report(err)
		} else {
			c.python.declared[key] = s
		}
	}
	c.readRoutines(statements)
	c.job.Functions = c.python.scope.CalledBy(at.Text, c.settings.lexing, c.routines)
	c.scope.Functions = c.job.Functions.Bind(nil, c.Runtime)
}

const versionComment = "-- Python function: "

var versionComments = regexp.MustCompile(`(?m)^` + versionComment + `(\w+#\w+)$`)

// preamble returns what the definition of a view says about its functions: the version of each, and the declarations
// of those that are not the project's.
func (p python) preamble(used udf.Bundle, d syntax.Dialect) string {
	var text strings.Builder
	for _, f := range used {
		text.WriteString(versionComment + f.ID() + "\n")
		if s := p.declared[f.Key()]; s != nil {
			text.WriteString(syntax.Print(s, d) + ";\n")
		}
	}
	return text.String()
}

// CheckFunctions refuses the definition of a view if a library does not give it the functions that the view was made with.
func CheckFunctions(definition string, l *udf.Library) error {
	wanted := versionComments.FindAllStringSubmatch(definition, -1)
	if wanted == nil {
		return nil
	}
	c := &compiler{Options: Options{Library: l}, job: new(Job), objects: map[string]*object{}}
	c.readFunctions(udf.Source{Text: definition}, c.parse(definition))
	for _, m := range wanted {
		if !slices.ContainsFunc(c.job.Functions, func(f *udf.Function) bool { return f.ID() == m[1] }) {
			return fmt.Errorf("the view was made with the Python function %s, and this version of it is not here: run the command in the project's folder, with the files that were deployed", m[1])
		}
	}
	return nil
}
