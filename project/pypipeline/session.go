package pypipeline

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/udf"
)

// Options are what pipelines need of their project.
type Options struct {
	Params   map[string]string
	Settings dialect.Settings
	Library  *udf.Library
	// Describe is streaming.Describe with the project's tables. It may call Session.Define.
	Describe func(script string, name syntax.Name) ([]column.Field, error)
}

// A Session is a Python process that has run the files of some pipelines.
type Session struct {
	Options
	// Read has the parameters that the files have asked for.
	Read map[string]bool
	// Tables names the stored datasets that they declare, once Start has returned.
	Tables []string

	pipelines []*Pipeline
	functions map[string]*syntax.CreateFunction // the UDFs, by their names in lower case
	scope     *udf.Scope

	process  *child.Process
	pipes    [2]*os.File
	requests *json.Encoder
	replies  *json.Decoder
}

// NewSession returns a session that has not started. The caller must close it.
func NewSession(o Options) *Session {
	functions := map[string]*syntax.CreateFunction{}
	return &Session{Options: o, Read: map[string]bool{}, functions: functions, scope: udf.NewScope(o.Library)}
}

// Start runs the files of some pipelines with a command of package launcher.
func (s *Session) Start(cmd *exec.Cmd, pipelines []*Pipeline) error {
	s.pipelines = pipelines
	input, requests, inErr := os.Pipe()
	replies, output, outErr := os.Pipe()
	s.pipes, cmd.ExtraFiles = [2]*os.File{requests, replies}, []*os.File{input, output}
	s.requests, s.replies = json.NewEncoder(requests), json.NewDecoder(replies)
	err := cmp.Or(inErr, outErr)
	if err == nil {
		s.process, err = child.Start(cmd, child.Options{})
	}
	if err = errors.Join(err, input.Close(), output.Close()); err == nil {
		err = s.ask("load", map[string]any{"pipelines": pipelines}, &s.Tables)
	}
	return err
}

// Close ends the process.
func (s *Session) Close() {
	for _, pipe := range s.pipes {
		pipe.Close()
	}
	if s.process != nil {
		s.process.Close()
	}
}

// ask sends a question, and serves those of the process until it has answered.
func (s *Session) ask(question string, arguments map[string]any, answer any) error {
	err := s.requests.Encode(map[string]any{"ask": question, "with": arguments})
	for err == nil {
		var r request
		if err = s.replies.Decode(&r); err == nil && r.Ask == "" {
			return json.Unmarshal(r.Answer, answer)
		} else if err == nil {
			err = s.requests.Encode(r.serve(s))
		}
	}
	return fmt.Errorf("the Python process that loads the pipelines has ended, and may have said why above: %w", err)
}

// A Statement defines a dataset, or is a flow.
type Statement struct {
	Name     string // of the dataset in the lake, or of a temporary view
	File     string // relative to the project's folder
	Line     int
	Pipeline int
	SQL      string // empty after a mistake, and while it is being translated
}

// Define returns the script with the statements for a name in lower case, and the name that it defines. That is empty
// if there is none.
func (s *Session) Define(name string) (script, defined string, err error) {
	var all []Statement
	err = s.ask("define", map[string]any{"name": name}, &all)
	for _, st := range all {
		script, defined = script+s.pipelines[st.Pipeline].Use()+st.SQL+"\n;", st.Name
	}
	if len(all) > 0 {
		script += s.pipelines[all[0].Pipeline].Settings()
	}
	return script, defined, err
}

// A Result is what the pipelines declare.
type Result struct {
	Statements []Statement
	Faults     []Fault
	Modules    []string // the files of the project that were imported
}

// A Fault is a mistake in a file.
type Fault struct {
	yamlfile.Fault
	// Fallback says that the statement reads only the input that is at fault. The compiler should report that instead.
	Fallback bool
}

// Finish translates the remaining statements, and returns all.
func (s *Session) Finish() (r Result, err error) {
	err = s.ask("finish", map[string]any{}, &r)
	slices.SortStableFunc(r.Statements, func(a, b Statement) int { return a.Line - b.Line })
	return r, err
}

// Mark begins the text of a file that was translated.
const Mark = "/* translated from Python */ SET 'sql.dialect' = 'spark';"

// Text returns the SQL of a file.
func (r Result) Text(file string, of *Pipeline) string {
	var text strings.Builder
	text.WriteString(Mark + of.Use())
	line := 1
	for _, s := range r.Statements {
		if s.File == file && s.SQL != "" {
			text.WriteString(strings.Repeat("\n", s.Line-line) + oneLine(s.SQL) + ";")
			line = s.Line
		}
	}
	return text.String() + of.Settings()
}

// oneLine removes the line breaks of a statement, and the comments that they end.
func oneLine(sql string) string {
	var out strings.Builder
	end := 0
	for t := range syntax.Tokens(sql+"\n;", syntax.Spark) {
		gap, word := sql[min(end, len(sql)):min(t.From, len(sql))], sql[min(t.From, len(sql)):min(t.To, len(sql))]
		if strings.Contains(gap, "\n") && !strings.Contains(gap, "/*+") {
			gap = " "
		}
		if t.Kind == syntax.StringToken && strings.Contains(word, "\n") {
			word = strings.ReplaceAll(syntax.QuoteString(t.Text, syntax.Spark), "\n", `\n`)
		}
		out.WriteString(gap + word)
		end = t.To
	}
	return out.String()
}

// WithFunctions adds the declarations of the UDFs that a script calls.
func (s *Session) WithFunctions(script string) string {
	called := udf.Calls(script, syntax.Spark)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(called))) {
		if f := s.functions[name]; f != nil {
			script += "\n;" + syntax.Print(f, syntax.Spark) + ";"
		}
	}
	return script
}
