// Package udf has the user-defined functions of SQL and flows: those in SQL, and those in Python with the files that
// travel with them and the processes that run them. docs/reference/python.md is the manual, and docs/internals/format/python.md
// has the formats.
//
// Concurrency: a Function and a complete Library do not change, a Runtime is safe for concurrent use, and a Scope is
// not. Durability: only virtual environments outlive a process, and each is published by a rename.
package udf

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/arrowcol"
)

// A Function is a declaration with all that it needs to run. Its JSON is part of packs (docs/internals/format/python.md).
type Function struct {
	Declaration
	Requirements string            `json:"requirements,omitempty"`
	Files        map[string]string `json:"files,omitempty"` // their checksums, by their paths in the functions folder

	// Where it was written, for tracebacks. Moving a function does not change its ID.
	File   string `json:"file"`
	Line   int    `json:"line"` // on which Code starts
	Folder string `json:"folder,omitempty"`
	Local  bool   `json:"local,omitempty"` // a job or a script declares it, and not the project

	id         string
	parameters *column.Schema
	result     *column.Type
	contents   map[string][]byte // of Files, by checksum
}

// A Declaration is what CREATE FUNCTION says. Types are in Spark's SQL.
type Declaration struct {
	Name          string      `json:"name"`
	Parameters    []Parameter `json:"parameters,omitempty"`
	Returns       string      `json:"returns"`
	Code          string      `json:"code,omitempty"`
	Handler       string      `json:"handler,omitempty"` // a function in Code, or without Code module.function
	Deterministic bool        `json:"deterministic,omitempty"`
	Strict        bool        `json:"strict,omitempty"`
	PySpark       *PySpark    `json:"pyspark,omitempty"` // in place of Parameters, Code and Handler
}

// A Parameter is one of a function.
type Parameter struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// ID returns the name and the version of the function, as in score#5d41402abc4b2a76. Plans call it by that, so new
// code, files or requirements change the meaning of exactly the nodes that use them.
func (f *Function) ID() string { return f.id }

// Key returns the name in lower case.
func (f *Function) Key() string { return strings.ToLower(f.Name) }

// Signature returns the parameters and the type of the result.
func (f *Function) Signature() (*column.Schema, *column.Type) { return f.parameters, f.result }

var (
	identifier = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	reference  = regexp.MustCompile(`^[\pL_][\pL\d_]*(\.[\pL_][\pL\d_]*)+$`)
)

// Invalid is the code of a mistake in a declaration.
const Invalid syntax.Code = "invalid_function"

func mistake(at syntax.Node, format string, args ...any) *syntax.Error {
	return &syntax.Error{Code: Invalid, Pos: at.Pos().From, Message: fmt.Sprintf(format, args...)}
}

// declarationOf checks a statement.
func declarationOf(s *syntax.CreateFunction) (Declaration, *syntax.Error) {
	d := Declaration{Name: s.Name.Name, Deterministic: s.Deterministic, Strict: s.Strict}
	switch body := s.Body.Value; {
	case !identifier.MatchString(d.Name):
		return d, mistake(&s.Name, "the name of a function has only letters, digits and underscores")
	case dialect.IsBuiltin(d.Name):
		return d, mistake(&s.Name, "%s is a built-in function: give yours another name", d.Name)
	case s.PySpark:
		var invalid *syntax.Error
		d.PySpark, invalid = pySparkOf(s)
		if invalid != nil {
			return d, invalid
		}
	case s.Inline && strings.TrimSpace(body) == "":
		return d, mistake(s.Body, "the function has no code")
	case s.Inline:
		d.Code = body
	case !reference.MatchString(body):
		return d, mistake(s.Body, "write AS 'module.function', or put the code between $$ and $$")
	case s.Handler != nil:
		return d, mistake(s.Handler, "HANDLER names a function in code between $$ and $$: remove it")
	default:
		d.Handler = body
	}
	if s.Handler != nil {
		d.Handler = s.Handler.Value
	}
	for _, p := range s.Parameters {
		t, err := typeText(p.Type)
		if err != nil {
			return d, err
		}
		d.Parameters = append(d.Parameters, Parameter{p.Name.Name, t})
	}
	var err *syntax.Error
	d.Returns, err = typeText(s.Returns)
	return d, err
}

// typeText returns a type as a Declaration has it.
func typeText(written *syntax.Type) (string, *syntax.Error) {
	text := syntax.Print(written, syntax.Spark)
	t, err := typeOf(text)
	switch {
	case err != nil:
		return "", mistake(written, "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	case arrowcol.Type(t) == nil:
		return "", mistake(written, "a Python function cannot take or return %s: variants, intervals and NOT NULL are not supported", text)
	}
	return text, nil
}

func typeOf(text string) (*column.Type, error) {
	t, err := syntax.ParseType(text, syntax.Spark)
	if err != nil {
		return nil, err
	}
	return dialect.Spark.Type(t)
}

// derive sets the fields that follow from the stored ones.
func (f *Function) derive() (err error) {
	if f.result, err = typeOf(f.Returns); err != nil {
		return err
	}
	f.parameters = new(column.Schema)
	for _, p := range f.Parameters {
		t, err := typeOf(p.Type)
		if err != nil {
			return err
		}
		f.parameters.Fields = append(f.parameters.Fields, column.Col(p.Name, t))
	}
	meaning, err := json.Marshal([]any{f.Declaration, f.Requirements, f.Files})
	name := f.Key()
	if f.PySpark != nil {
		name = f.PySpark.stem()
	}
	f.id = name + "#" + checksum(meaning)[:16]
	return err
}

func checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
