package author

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/web/sqlproc"
)

// A script is a file of batch statements for weir sql.
type script struct {
	path, text string
	grammar    syntax.Dialect
	statements []syntax.Span
	queries    map[syntax.Span]bool
	unparsed   []unparsed
}

// readScript parses a script in the dialect of its project. Its mistakes are flow.Faults.
func readScript(path string) (*script, error) {
	text, err := charset.ReadFile(path)
	if err != nil {
		return nil, err
	}
	grammar := syntax.DuckDB
	project, err := config.Find(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	if project != nil {
		grammar = sqlproc.Grammars[project.Language.Dialect]
	}
	return parseScript(path, string(text), grammar)
}

func parseScript(path, text string, d syntax.Dialect) (*script, error) {
	s := &script{path: path, grammar: d, text: text, queries: map[syntax.Span]bool{}}
	s.statements = syntax.Split(s.text, d)
	var faults flow.Faults
	for _, span := range s.statements {
		if len(faults) == syntax.MaxMistakes {
			break
		}
		statement, err := syntax.Parse(span.Of(s.text), d)
		if e, ok := errors.AsType[*syntax.Error](err); !ok {
			_, s.queries[span] = statement.(*syntax.Query)
			s.findUnparsed(span, statement)
		} else if !declaresConnector(span.Of(s.text)) {
			faults = append(faults, s.fault(span.From+e.Pos, e.Message))
		}
	}
	if faults != nil {
		return nil, faults
	}
	return s, nil
}

// declaresConnector reports whether a statement is one that weir sql reads with Spark's grammar in every dialect.
func declaresConnector(text string) bool {
	statement, _ := syntax.Parse(text, syntax.Spark) // the caller has the mistake to report
	table, ok := statement.(*syntax.DeclareTable)
	return ok && table.Options != nil
}

func (s *script) fault(offset int, text string) flow.Fault {
	at := (&syntax.Error{Pos: offset}).In(s.text)
	return flow.Fault{File: s.path, Line: at.Line, Column: at.Column, Text: text}
}

// An explainedStatement is a statement of a script. Only a query has a plan.
type explainedStatement struct {
	Line      int    `json:"line"`
	Statement string `json:"statement"`
	Plan      string `json:"plan,omitempty"`
	Error     string `json:"error,omitempty"` // why a query has no plan, such as a table that an earlier statement creates
}

// explain lists the statements, and asks weir sql with the given flags for the plans of the queries. It runs none.
func (s *script) explain(ctx context.Context, flags []string) (any, func(io.Writer), error) {
	all, line, counted := []explainedStatement{}, 1, 0
	for _, span := range s.statements {
		line, counted = line+strings.Count(s.text[counted:span.From], "\n"), span.From
		e := explainedStatement{Line: line, Statement: span.Of(s.text)}
		if s.queries[span] {
			var plan, said strings.Builder
			err := process.ExecSQL(ctx, flags, strings.NewReader("EXPLAIN "+e.Statement), &plan, &said)
			if errors.As(err, new(cli.ExitError)) {
				e.Error = strings.TrimSpace(said.String())
			} else if err != nil {
				return nil, nil, err
			}
			e.Plan = strings.TrimSpace(plan.String())
		}
		all = append(all, e)
	}
	return all, func(w io.Writer) {
		for _, e := range all {
			fmt.Fprintf(w, "line %d: %s\n", e.Line, e.Statement)
			if e.Error != "" {
				fmt.Fprintf(w, "no plan: %s\n", e.Error)
			} else if e.Plan != "" {
				fmt.Fprintln(w, e.Plan)
			}
			fmt.Fprintln(w)
		}
	}, nil
}
