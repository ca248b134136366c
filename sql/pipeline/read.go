package pipeline

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// Unavailable is the code of an error that is no mistake in the text: the files to infer columns from, or the value
// of a parameter, cannot be had here. Its Name is that of the parameter, if any.
const Unavailable syntax.Code = "unavailable"

// parameterPrefix begins the setting that gives a parameter its default.
const parameterPrefix = "parameter."

// schemaParameter names the schema of the tables that name none, as the settings of a pipeline do in Databricks.
const schemaParameter = "pipelines.schema"

// With SET syntaxSetting = pipelineSyntax, any file is read as a pipeline's.
const syntaxSetting, pipelineSyntax = "sql.syntax", "pipeline"

func asksForPipeline(o *syntax.Option) bool {
	return o.Key == syntaxSetting && o.Value == pipelineSyntax
}

// A Script is a file whose parameters and names are resolved.
type Script struct {
	*syntax.Pipeline
	// Errors are about parts of Statements, which therefore cannot be bound.
	Errors     []*syntax.Error
	Parameters map[string]string // the values that were substituted

	schemas  map[int]string    // that of USE, by the position of each statement
	catalogs map[string]string // that was removed from a name, by the key of the rest
}

func errorAt(pos int, code syntax.Code, format string, args ...any) *syntax.Error {
	return &syntax.Error{Code: code, Pos: pos, Message: fmt.Sprintf(format, args...)}
}

func (s *Script) note(at syntax.Node, format string, args ...any) {
	s.Notes = append(s.Notes, errorAt(at.Pos().From, "", format, args...))
}

// Read returns the statements of a pipeline's file, or nil if the text is not one. exists reports whether the lake has
// a table.
//
// Other jobs give another meaning to '${name}', to live.t and to catalog.schema.t. So a text is a pipeline's only if it
// could not be such a job: it has syntax that those lack, or a name that exists only without its first part.
func Read(text string, params map[string]string, exists func(name string) bool) *Script {
	written := syntax.ParsePipeline(text, nil)
	if !isPipeline(written, params) && !needsShortNames(written.Statements, exists) {
		return nil
	}
	s := read(text, written, params)
	s.Statements = slices.DeleteFunc(s.Statements, s.isIgnored)
	return s
}

// read is Read for any text. written is the text without the values of parameters.
func read(text string, written *syntax.Pipeline, params map[string]string) *Script {
	s := &Script{Parameters: map[string]string{}, schemas: map[int]string{}, catalogs: map[string]string{}}
	defaults := map[string]string{}
	var value syntax.Substitution = func(name string, pos int) (string, bool) {
		v, ok := params[name]
		if !ok {
			v, ok = defaults[name]
		}
		if ok {
			s.Parameters[name] = v
			return v, true
		}
		e := errorAt(pos, Unavailable, "the parameter %s has no value: give it with --param, or in the environment", name)
		e.Name, s.Errors = name, append(s.Errors, e)
		return "", false
	}
	for _, statement := range written.Statements {
		if set, ok := statement.(*syntax.Set); ok {
			defaults[strings.TrimPrefix(set.Option.Key, parameterPrefix)] = value.Apply(set.Option.Value, set.From)
		}
	}
	s.Pipeline = syntax.ParsePipeline(text, value)
	schema := defaultSchema
	if params[schemaParameter] != "" || defaults[schemaParameter] != "" {
		schema, _ = value(schemaParameter, 0)
	}
	s.resolveNames(cmp.Or(schema, defaultSchema))
	return s
}

// databricksSetting matches the settings that only tune Databricks.
var databricksSetting = regexp.MustCompile(`^(pipelines|spark\.databricks)\.`)

// isIgnored reports whether a statement has no effect on the job. It turns the SET of a parameter into its default.
func (s *Script) isIgnored(statement syntax.Statement) bool {
	switch statement := statement.(type) {
	case *syntax.Local:
		if statement.Verb == "SET" {
			s.note(statement, "SET without a value is ignored")
			return true
		}
	case *syntax.Set:
		o := statement.Option
		if _, isParameter := s.Parameters[o.Key]; isParameter && !jobSetting.MatchString(o.Key) {
			o.Key = parameterPrefix + o.Key
		} else if databricksSetting.MatchString(o.Key) {
			s.note(o, "the setting '%s' is ignored", o.Key)
			return true
		}
		return asksForPipeline(o)
	}
	return false
}

// jobSetting matches the settings that stay settings if the text also reads them as parameters.
var jobSetting = regexp.MustCompile(`^(spark\.sql\.|sql\.|table\.exec\.|pipeline\.name$)`)

// isPipeline reports whether a text or its parameters have something that only pipelines have.
func isPipeline(p *syntax.Pipeline, params map[string]string) bool {
	// The query of a view with a schedule is batch SQL, which has a read_files of its own. So may the views below it.
	scheduled := slices.ContainsFunc(p.Statements, isScheduled)
	onlyViews := slices.ContainsFunc(p.Statements, isStored) && !slices.ContainsFunc(p.Statements, usesConnectors)
	found := p.Extended || params[schemaParameter] != "" && onlyViews && !scheduled
	for _, statement := range p.Statements {
		switch s := statement.(type) {
		case *syntax.CreateFlow:
			return true
		case *syntax.UseCatalog, *syntax.Use:
			found = found || onlyViews
		case *syntax.Set:
			found = found || asksForPipeline(s.Option) || databricksSetting.MatchString(s.Option.Key)
		default:
			if _, isView := s.(*syntax.CreateView); isScheduled(s) || isView && scheduled {
				continue
			}
			syntax.Walk(s, func(n syntax.Node) bool {
				found = found || IsSource(n)
				return !found
			})
		}
	}
	return found
}

func isStored(s syntax.Statement) bool {
	_, ok := s.(*syntax.CreateMaterialized)
	return ok
}

func isScheduled(s syntax.Statement) bool {
	view, ok := s.(*syntax.CreateMaterialized)
	return ok && view.Schedule != nil
}

// usesConnectors reports whether a statement is one of those by which Flink's scripts read and write.
func usesConnectors(s syntax.Statement) bool {
	switch s.(type) {
	case *syntax.DeclareTable, *syntax.Insert, *syntax.StatementSet:
		return true
	}
	return false
}
