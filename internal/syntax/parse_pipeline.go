package syntax

import (
	"regexp"
	"slices"
	"strings"
)

// CellSeparator is the line between the cells of a Databricks notebook.
const CellSeparator = "-- COMMAND ----------"

// A Pipeline is a file of a Databricks pipeline.
type Pipeline struct {
	Statements []Statement
	Mistakes   []*Error // the first of each statement that is not in Statements
	Notes      []*Error // about text that has no effect and no node; they have no code, line or column

	// Extended reports whether the text has syntax that ParseScript does not read.
	Extended bool
}

// A Substitution returns the value of the ${name} at an offset, or false to leave it as it is.
type Substitution func(name string, pos int) (string, bool)

var (
	parameterReference = regexp.MustCompile(`\$\{[\w.-]+\}`)
	unquotedReference  = regexp.MustCompile(`^\w*(\$\{[\w.-]+\}\w*)+`)
	nameOrNumber       = regexp.MustCompile(`^-?[\pL\w]+(\.[\pL\w]+)*$`)
	cellComment        = regexp.MustCompile(`(?m)^(` + CellSeparator + `[ \r]*$|-- MAGIC +%(py|sql|scala|r|sh|fs)\w*)`)
)

// ParsePipeline is ParseScript for Spark's dialect with the extensions of Databricks pipelines: notebook cells,
// ${name}, live tables and views, and STREAM before a function. value may be nil.
func ParsePipeline(text string, value Substitution) *Pipeline {
	out := new(Pipeline)
	toks := out.substitute(text, out.splitCells(text, Lex(text, Spark)), value)
	out.Statements, out.Mistakes = parseStatements(text, Spark, toks, out)
	return out
}

// splitCells adds a semicolon for each cell separator that follows none. In a text that ParseScript reads, a separator
// stays a comment.
func (out *Pipeline) splitCells(text string, written []Token) (toks []Token) {
	comments := cellComment.FindAllStringIndex(text, -1)
	if comments == nil {
		return written
	}
	statements, mistakes := parseStatements(text, Spark, written, nil)
	needed := mistakes != nil || slices.ContainsFunc(statements, func(s Statement) bool {
		set, ok := s.(*Set) // a value without quotes has taken in the next cell
		return ok && strings.Contains(set.Option.Value, "\n"+CellSeparator)
	})
	for _, t := range written {
		for ; len(comments) > 0 && comments[0][0] < t.To; comments = comments[1:] {
			switch at := (Span{comments[0][0], comments[0][1]}); {
			case at.From > t.From: // within a string
			case !strings.HasPrefix(at.Of(text), CellSeparator):
				out.note(at.From, "this cell is skipped, because a pipeline runs no magic commands")
			case needed && toks != nil && !toks[len(toks)-1].Is(";"):
				toks, out.Extended = append(toks, Token{at, SymbolToken, ";"}), true
			}
		}
		toks = append(toks, t)
	}
	return toks
}

func (out *Pipeline) note(pos int, message string) {
	out.Notes = append(out.Notes, &Error{Pos: pos, Message: message})
}

// Apply returns a text at an offset with the value of each ${name}.
func (value Substitution) Apply(text string, pos int) string {
	if value == nil {
		return text
	}
	return parameterReference.ReplaceAllStringFunc(text, func(reference string) string {
		if v, ok := value(reference[2:len(reference)-1], pos); ok {
			return v
		}
		return reference
	})
}

// substitute replaces ${name} within tokens, so a value cannot end a string or add a clause.
func (out *Pipeline) substitute(text string, written []Token, value Substitution) (toks []Token) {
	for i := 0; i < len(written); i++ {
		t := written[i]
		if t.Kind == NameToken || t.Kind == StringToken && text[t.From] != '$' {
			out.Extended = out.Extended || t.Kind == NameToken && parameterReference.MatchString(t.Text)
			t.Text = value.Apply(t.Text, t.From)
		}
		if t.Kind != WordToken || !strings.HasSuffix(t.Text, "$") || !unquotedReference.MatchString(text[t.From:]) {
			toks = append(toks, t)
			continue
		}
		t.Text, out.Extended = unquotedReference.FindString(text[t.From:]), true
		for t.To = t.From + len(t.Text); written[i+1].From < t.To; {
			i++
		}
		replaced := value.Apply(t.Text, t.From)
		if !nameOrNumber.MatchString(replaced) {
			toks = append(toks, Token{t.Span, NameToken, replaced})
			continue
		}
		for part := range Tokens(replaced, Spark) {
			toks = append(toks, Token{t.Span, part.Kind, part.Text})
			t.From = t.To // spans do not overlap
		}
	}
	return toks
}

// extension reports whether the text may have the syntax of pipelines, and records that it does.
func (p *parser) extension() bool {
	if p.pipeline != nil {
		p.pipeline.Extended = true
	}
	return p.pipeline != nil
}

// pipelineStatement reads a statement that pipelines write in a form of their own. It returns nil, and takes nothing,
// if none comes next.
func (p *parser) pipelineStatement() Statement {
	var s Statement
	switch start := p.i; {
	case p.pipeline == nil:
	case p.accept("USE CATALOG"):
		s = &UseCatalog{Catalog: p.ident("the name of a catalog")}
	case p.oneOf("USE SCHEMA", "USE DATABASE", "USE") != "":
		name := p.name("the name of a schema")
		s = &Use{Database: name[len(name)-1]}
	default:
		if p.accept("CREATE") {
			s = p.createLive()
		} else if p.accept("SET") && p.peek().Kind == WordToken {
			s = p.setUnquoted()
		}
		if s == nil {
			p.i = start
		}
	}
	return s
}

// setUnquoted reads SET key = text, whose value runs to the end of the statement, and SET key, which only shows one.
func (p *parser) setUnquoted() Statement {
	from := p.pos()
	o := &Option{Key: p.optionText("the name of a setting")}
	switch {
	case p.atEnd():
		return &Local{Verb: "SET", Text: "SET " + o.Key}
	case !p.accept("=") || p.atEnd() || strings.ContainsAny(p.src[p.pos():p.pos()+1], "'\"`"):
		return nil
	}
	o.ValueAt, o.Value = p.pos(), p.rest()
	if strings.Contains(o.Value, "\n") { // a semicolon is missing
		return nil
	}
	return &Set{Option: finish(p, from, o)}
}

// createLive reads the tables and views with LIVE, PRIVATE or TEMPORARY.
func (p *parser) createLive() Statement {
	s := &CreateMaterialized{Or: strings.TrimPrefix(p.oneOf("OR REPLACE", "OR REFRESH"), "OR ")}
	from := p.pos()
	private := p.oneOf("PRIVATE", "TEMPORARY", "TEMP") != ""
	s.Streaming = p.oneOf("STREAMING", "INCREMENTAL") != ""
	live := p.accept("LIVE")
	kind := p.oneOf("TABLE", "VIEW", "MATERIALIZED VIEW")
	switch {
	case kind == "", kind == "TABLE" && !live && !s.Streaming:
		return nil
	case kind == "VIEW" && (live || s.Streaming || s.Or == "REFRESH" || p.hasViewClauses()):
	case kind == "VIEW", !live && !private:
		return nil
	}
	p.extension()
	p.createMaterialized(s)
	switch {
	case kind != "VIEW" && private:
		p.pipeline.note(from, s.View.String()+" is stored in the lake like any other table, and is not private")
	case kind == "VIEW" && s.Expectations != nil:
		p.pipeline.note(from, "the view "+s.View.String()+" is stored as a table, because it has constraints")
	case kind == "VIEW":
		return p.asView(s, from, private || live)
	}
	return s
}

// hasViewClauses reports whether the view whose name comes next has constraints, column comments or properties.
func (p *parser) hasViewClauses() bool {
	for i := p.i; i < len(p.toks) && !p.toks[i].Is("AS"); i++ {
		t, next := p.toks[i], p.token(i+1)
		if i > p.i && (t.Is("EXPECT") || t.Is("TBLPROPERTIES")) && next.Is("(") ||
			t.Kind == StringToken && (next.Is(",") || next.Is(")")) {
			return true
		}
	}
	return false
}

func (p *parser) asView(s *CreateMaterialized, from int, temporary bool) Statement {
	v := &CreateView{Temporary: temporary, IfNotExists: s.IfNotExists, View: s.View, Comment: s.Comment, Query: s.Query}
	stored := s.Query == nil || s.Flows != nil || s.Options != nil || s.Schedule != nil || s.Freshness != nil
	for _, c := range s.Columns {
		v.Columns, stored = append(v.Columns, c.Name), stored || c.Type != nil
	}
	if stored {
		p.fail(Refused, from, "a view has a query, and no types, flows, options or schedule: make it a materialized view")
	}
	if s.Properties != nil || s.PartitionBy != nil || s.ClusterBy != nil {
		p.pipeline.note(from, "the view "+s.View.String()+" is not stored, so its properties and layout are ignored")
	}
	return v
}

// foreignKey reads the foreign key of a table or a column, if one comes next. Databricks does not enforce it either.
func (p *parser) foreignKey() bool {
	start, from := p.i, p.pos()
	if p.accept("CONSTRAINT") {
		p.take()
	}
	if !p.at("FOREIGN KEY") || !p.extension() {
		p.i = start
		return false
	}
	p.expect("FOREIGN KEY")
	if p.at("(") {
		p.distinctColumns()
	}
	p.expect("REFERENCES")
	p.tableName()
	if p.at("(") {
		p.distinctColumns()
	}
	for p.oneOf("NOT ENFORCED", "RELY", "NORELY") != "" {
	}
	p.pipeline.note(from, "the foreign key is neither enforced nor stored")
	return true
}

// clustering reads what follows CLUSTER BY in a materialized view. AUTO and NONE have no columns.
func (p *parser) clustering() *ClusterBy {
	if p.oneOf("AUTO", "NONE") != "" {
		return &ClusterBy{}
	}
	return &ClusterBy{Columns: p.distinctColumns()}
}
