package syntax

import (
	"slices"
	"strings"
)

// CreateFunction is CREATE [OR REPLACE] [TEMPORARY] FUNCTION name(parameters) RETURNS type LANGUAGE PYTHON AS body.
// The clauses after the result type may come in any order.
type CreateFunction struct {
	Span
	Replace, Temporary bool
	Name               Ident
	Parameters         []*ColumnDef
	Returns            *Type
	PySpark            bool // LANGUAGE PYSPARK: Body describes a UDF of a script
	Deterministic      bool
	Strict             bool // RETURNS NULL ON NULL INPUT
	Handler, Comment   *Literal
	Body               *Literal
	Inline             bool // Body is code between dollar quotes, and not the name 'module.function'
}

func (*CreateFunction) isStatement() {}

// createFunction reads the declaration of a Python function. It returns nil, and takes nothing, if none comes next:
// CREATE FUNCTION without a language is a macro in DuckDB's dialect.
func (p *parser) createFunction() Statement {
	start := p.i
	if !p.accept("CREATE") {
		return nil
	}
	s := &CreateFunction{Replace: p.accept("OR REPLACE"), Temporary: p.oneOf("TEMPORARY", "TEMP") != ""}
	p.accept("SYSTEM")
	if !p.accept("FUNCTION") || !p.namesPython() {
		p.i = start
		return nil
	}
	p.refuse("IF NOT EXISTS")
	s.Name = p.ident("the name of a function")
	if !p.at("(") {
		p.expected("a name without dots and a signature, as in score(amount DOUBLE) RETURNS DOUBLE")
	}
	if seen := map[string]bool{}; !p.accept("( )") {
		s.Parameters = parenList(p, func() *ColumnDef {
			c := &ColumnDef{Name: p.ident("the name of a parameter")}
			p.once(seen, c.Name.Name, c.Name.From)
			c.Type = p.dataType()
			return finish(p, c.Name.From, c)
		})
	}
	p.refuse("RETURNS TABLE")
	p.expect("RETURNS")
	s.Returns = p.dataType()
	p.functionClauses(s)
	if s.Body == nil {
		p.expected("AS $$ code $$ or AS 'module.function'")
	}
	return s
}

// namesPython reports whether the rest of the statement has LANGUAGE PYTHON, or LANGUAGE PYSPARK.
func (p *parser) namesPython() bool {
	for i := p.i; i < len(p.toks) && !p.toks[i].Is("SELECT"); i++ {
		if p.toks[i].Is("LANGUAGE") && p.token(i+1).Is("PYTHON") || p.toks[i].Kind == UnclosedToken {
			return true
		}
		if p.toks[i].Is("LANGUAGE") && p.token(i+1).Is("PYSPARK") {
			return true
		}
	}
	return false
}

// functionClauses lists the clauses of CREATE FUNCTION. Those in one group exclude each other.
var functionClauses = [][]string{
	{"LANGUAGE PYTHON", "LANGUAGE PYSPARK"}, {"DETERMINISTIC", "NOT DETERMINISTIC"},
	{"RETURNS NULL ON NULL INPUT", "CALLED ON NULL INPUT"}, {"HANDLER"}, {"COMMENT"}, {"AS"},
}

func (p *parser) functionClauses(s *CreateFunction) {
	all, seen := slices.Concat(functionClauses...), map[int]bool{}
	for p.err == nil && !p.atEnd() {
		from := p.pos()
		if word := p.oneOf("ENVIRONMENT", "PACKAGES", "IMPORTS", "RUNTIME_VERSION"); word != "" {
			p.fail(Refused, from, "%s is not supported: packages belong into the project's requirements.txt, and files into its functions folder", word)
		}
		clause := p.oneOf(all...)
		switch clause {
		case "LANGUAGE PYTHON", "NOT DETERMINISTIC", "CALLED ON NULL INPUT":
		case "LANGUAGE PYSPARK":
			s.PySpark = true
		case "DETERMINISTIC":
			s.Deterministic = true
		case "RETURNS NULL ON NULL INPUT":
			s.Strict = true
		case "HANDLER":
			p.accept("=")
			s.Handler = p.stringLiteral("the name of a Python function in quotes")
		case "COMMENT":
			s.Comment = p.comment()
		case "AS":
			s.Body = p.stringLiteral("code between $$ and $$, or 'module.function'")
			s.Inline = strings.HasPrefix(s.Body.Of(p.src), "$")
		default:
			p.expected("LANGUAGE PYTHON, DETERMINISTIC, RETURNS NULL ON NULL INPUT, HANDLER, COMMENT or AS")
		}
		group := slices.IndexFunc(functionClauses, func(g []string) bool { return slices.Contains(g, clause) })
		if seen[group] {
			p.fail(Duplicate, from, "%s repeats or contradicts an earlier clause", clause)
		}
		seen[group] = true
	}
}

func (p *printer) createFunction(s *CreateFunction) {
	p.write("CREATE ")
	p.when(s.Replace, "OR REPLACE ")
	p.when(s.Temporary, "TEMPORARY ")
	p.write("FUNCTION ", s.Name, "(")
	join(p, ", ", s.Parameters)
	p.write(") RETURNS ", s.Returns)
	p.when(s.PySpark, " LANGUAGE PYSPARK")
	p.when(!s.PySpark, " LANGUAGE PYTHON")
	p.when(s.Deterministic, " DETERMINISTIC")
	p.when(s.Strict, " RETURNS NULL ON NULL INPUT")
	p.clause(" HANDLER ", s.Handler)
	p.clause(" COMMENT ", s.Comment)
	if !s.Inline {
		p.write(" AS ", s.Body)
		return
	}
	tag := "$$"
	for strings.Index(s.Body.Value+tag, tag) < len(s.Body.Value) {
		tag = "$py" + tag[1:]
	}
	p.write(" AS ", tag, s.Body.Value, tag)
}
