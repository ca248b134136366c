package author

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/schedule"
)

// An unparsed is a part of a script that Weir's parser leaves to DuckDB, which knows more syntax. It is valid if DuckDB
// can parse the whole statement, or the part by itself.
type unparsed struct {
	offset          int
	statement, part string
}

func (s *script) findUnparsed(span syntax.Span, statement syntax.Statement) {
	text, queries := span.Of(s.text), map[syntax.Node]bool{statement: true}
	syntax.Walk(statement, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			queries[n.Body] = true
		case *syntax.Local:
			if n.Verb == "CREATE" {
				s.unparsed = append(s.unparsed, unparsed{span.From, text, text})
			}
		case *syntax.Raw:
			u := unparsed{span.From + n.From, text, n.Text}
			if n.Err != nil {
				u.offset = span.From + n.Err.Pos
			}
			if !queries[n] {
				u.part = "SELECT " + n.Text
			}
			s.unparsed = append(s.unparsed, u)
		}
		return true
	})
}

// askDuckDB returns the parts of the script that DuckDB cannot parse either.
func (s *script) askDuckDB(ctx context.Context) (faults flow.Faults, err error) {
	if s.unparsed == nil {
		return nil, nil
	}
	var texts, messages []string
	for _, u := range s.unparsed {
		texts = append(texts, u.statement, u.part)
	}
	request, err := json.Marshal(texts)
	if err != nil {
		return nil, err
	}
	var answer bytes.Buffer
	err = process.ExecSQL(ctx, []string{"--check-syntax"}, bytes.NewReader(request), &answer, io.Discard)
	if err != nil && !errors.As(err, new(cli.ExitError)) {
		return nil, err
	}
	if json.Unmarshal(answer.Bytes(), &messages) != nil || len(messages) != len(texts) {
		return nil, errors.New("weir-sql did not answer: install the same version as weir")
	}
	for i, u := range s.unparsed {
		if messages[2*i] != "" && messages[2*i+1] != "" && len(faults) < syntax.MaxMistakes {
			faults = append(faults, s.fault(u.offset, messages[2*i+1]))
		}
	}
	return faults, nil
}

// isBatchInSpark reports whether the script has the syntax of a batch script in the dialect spark.
func (s *script) isBatchInSpark() bool {
	statements, mistakes := syntax.ParseScript(s.text, syntax.Spark)
	batch := mistakes == nil
	for _, statement := range statements {
		syntax.Walk(statement, func(n syntax.Node) bool {
			if t, ok := n.(*syntax.TableName); ok && t.Stream {
				batch = false
			}
			return batch
		})
	}
	return batch
}

// checkSyntax returns the mistakes that only DuckDB can find in a script. Without weir-sql, it warns.
func (c *checker) checkSyntax(ctx context.Context, s *script) flow.Faults {
	faults, err := s.askDuckDB(ctx)
	if err != nil {
		c.warn(s.fault(s.unparsed[0].offset, fmt.Sprint("only DuckDB can tell whether this is valid SQL; ", err)))
		c.incomplete = true
	}
	return faults
}

// checkScript checks a file for weir sql, whose dialect is not known unless its project names one.
func (c *checker) checkScript(ctx context.Context, path string) error {
	s, err := readScript(path)
	if err != nil {
		return err
	}
	if faults := c.checkSyntax(ctx, s); faults != nil {
		if !s.isBatchInSpark() {
			return faults
		}
		c.warn(fmt.Errorf("%w: run this script with weir sql --dialect spark", faults[0]))
	}
	if at := strings.Index(s.text, "'connector.type'"); at >= 0 {
		c.warn(s.fault(at, "this file is checked as a batch script: SET 'sql.dialect' = 'flink' makes it a job"))
	}
	return c.checkCalls(ctx, path, s)
}

// warnOfSkipped warns of a script in a folder that cannot be parsed, because it may be a job with a misspelt keyword.
func (c *checker) warnOfSkipped(ctx context.Context, path string) {
	s, err := readScript(path)
	if err != nil {
		c.warn(err)
	} else if faults := c.checkSyntax(ctx, s); faults != nil && !s.isBatchInSpark() {
		c.warn(faults)
	}
}

// checkTasks checks the sql tasks of the DAG in a file.
func (c *checker) checkTasks(ctx context.Context, path string, d *schedule.DAG) (all flow.Faults) {
	for _, t := range d.Tasks {
		file, ok := t.SQLFile()
		if !ok {
			continue
		}
		if err := c.checkTask(ctx, path, file, d.Files[file], t.SQLDialect()); err != nil {
			text := fmt.Sprintf("the task %s cannot run: %v", t.Name, err)
			all = append(all, flow.Fault{File: path, Line: lineOfKey(path, t.Name), Column: 1, Text: text})
		}
	}
	return all
}

func (c *checker) checkTask(ctx context.Context, path, file, text string, d syntax.Dialect) error {
	s, err := parseScript(file, text, d)
	if err != nil {
		return err
	}
	if faults := c.checkSyntax(ctx, s); faults != nil {
		return faults
	}
	return c.checkCalls(ctx, path, s)
}

// lineOfKey returns the first line of a YAML file that begins with a key, or else 1.
func lineOfKey(path, key string) int {
	for i, line := range strings.Split(string(source.Head(path)), "\n") {
		if strings.HasPrefix(strings.TrimSpace(line), key+":") {
			return i + 1
		}
	}
	return 1
}

// checkCalls loads the Python functions of a script that belongs to the file at a path.
func (c *checker) checkCalls(ctx context.Context, path string, s *script) error {
	library, err := python.Find(filepath.Dir(path))
	if err != nil {
		return err
	}
	used, err := library.UsedBy(filepath.Base(s.path), s.text, s.grammar)
	if err != nil {
		return err
	}
	return orNoFaults(c.checkFunctions(ctx, s.path, used))
}
