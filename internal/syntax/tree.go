package syntax

import "strings"

// A Span is the bytes [From, To) of the parsed text. The span of an expression includes the parentheses around it.
type Span struct{ From, To int }

// Pos returns the span. Every node has this method by embedding its Span, also those with a field named From or To.
func (s Span) Pos() Span { return s }

// Of returns the part of text that the span covers.
func (s Span) Of(text string) string { return text[s.From:s.To] }

func (s *Span) span() *Span { return s }

// A Node is a pointer to one of the structs of the tree. Keywords in its fields are in upper case.
type Node interface {
	Pos() Span
	span() *Span
}

// An Expr is a node that has a value, or that stands where values do.
type Expr interface {
	Node
	isExpr()
}

// An Ident is a name without dots. Its Name is empty where an optional one is absent.
type Ident struct {
	Span
	Name   string
	Quoted bool
}

// A Name is one or more identifiers joined by dots.
type Name []Ident

// NewName returns a name of quoted parts, which are never read as keywords.
func NewName(parts ...string) Name {
	name := make(Name, len(parts))
	for i, part := range parts {
		name[i] = Ident{Name: part, Quoted: true}
	}
	return name
}

// Parts returns the identifiers without quotes.
func (n Name) Parts() []string { return Names(n) }

// String joins the parts with dots, for messages and lookups. It is not SQL.
func (n Name) String() string { return strings.Join(n.Parts(), ".") }

// Names returns the text of each identifier, or nil if there are none.
func Names(idents []Ident) []string {
	var names []string
	for _, id := range idents {
		names = append(names, id.Name)
	}
	return names
}

// A LiteralKind is what a Literal is.
type LiteralKind uint8

// The kinds of literals.
const (
	Null   LiteralKind = iota
	Bool               // "TRUE" or "FALSE"
	Number             // as written, with Spark's suffix if it has one
	String
)

type (
	// Raw is text in DuckDB's dialect that the parser does not understand. It stands for a statement, the body of
	// a query, or an expression. Within another node its brackets are balanced.
	Raw struct {
		Span
		Text string
		Err  *Error // why it was not parsed; In gives it a line and a column
	}

	// Literal is NULL, TRUE, FALSE, a number without a sign, or a string.
	Literal struct {
		Span
		Kind         LiteralKind
		Value        string
		DoubleQuoted bool // a string in Spark's dialect that its author may have meant as a name
	}

	// TypedLiteral is DATE '2026-01-31' and the like. The type of X'4142' is named x.
	TypedLiteral struct {
		Span
		Type  *Type
		Value string
	}

	// Interval is INTERVAL value [unit [TO unit]]. Units are singular, as DAY. INTERVAL '1 day' has none, and
	// Spark's INTERVAL 1 DAY 2 HOURS is read as a sum of two intervals.
	Interval struct {
		Span
		Value        Expr
		Unit, ToUnit string
	}

	// Column is a name, whose parts may be a table, a column and fields. CURRENT_DATE without parentheses is one too.
	Column struct {
		Span
		Name Name
	}

	// Star is [table.]* [EXCLUDE (columns)] [REPLACE (value AS column)], also as the argument of count(*).
	Star struct {
		Span
		Table   Name
		Exclude []*Column
		Replace []*SelectItem
	}

	// Param is :name, $name or $1. The name of ? is empty.
	Param struct {
		Span
		Name string
	}

	// Keyword is DEFAULT as a value, ALL in GROUP BY, ORDER BY and LIMIT, or the unit in TIMESTAMPADD(DAY, ..),
	// TIMESTAMPDIFF(DAY, ..) and FLOOR(ts TO DAY).
	Keyword struct {
		Span
		Word string
	}

	// Unary is NOT, -, + or ~ before an operand, or RUNNING or FINAL before a call in MATCH_RECOGNIZE.
	Unary struct {
		Span
		Op string
		X  Expr
	}

	// Binary is an operator between two operands: OR, AND, =, <>, <, <=, >, >=, IS DISTINCT FROM, IS NOT DISTINCT
	// FROM, +, -, *, /, %, ||, AT TIME ZONE, -> (also of a lambda), or another of the dialect's. == is read as =
	// and != as <>, and Spark's && and <=> as AND and IS NOT DISTINCT FROM.
	Binary struct {
		Span
		Op          string
		Left, Right Expr
	}

	// Is is x IS [NOT] NULL, TRUE, FALSE, UNKNOWN, JSON, JSON SCALAR, JSON ARRAY or JSON OBJECT.
	Is struct {
		Span
		X    Expr
		Not  bool
		What string
	}

	// Like is x [NOT] op pattern [ESCAPE escape], where op is LIKE, ILIKE, RLIKE, GLOB or SIMILAR TO.
	Like struct {
		Span
		X               Expr
		Not             bool
		Op              string
		Pattern, Escape Expr
	}

	// Between is x [NOT] BETWEEN low AND high.
	Between struct {
		Span
		X         Expr
		Not       bool
		Low, High Expr
	}

	// In is x [NOT] IN followed by one of a list in parentheses, a query, and a value that is a list.
	In struct {
		Span
		X     Expr
		Not   bool
		List  []Expr
		Query *Query
		Value Expr
	}

	// Quantified is ANY (x) or ALL (x) to the right of a comparison. X is a Subquery or a list value. After LIKE
	// it is a pattern or a Row of them.
	Quantified struct {
		Span
		Quantifier string
		X          Expr
	}

	// Exists is EXISTS (query).
	Exists struct {
		Span
		Query *Query
	}

	// Subquery is (query) as a value, or ARRAY(query).
	Subquery struct {
		Span
		Array bool
		Query *Query
	}

	// Call is a call of a scalar, aggregate, window or table function. ROLLUP, CUBE, DESCRIPTOR and ROW are calls
	// too. Flink's ARRAY[a], MAP[k, v] and JSON_OBJECT(KEY k VALUE v) are read as ARRAY(a), MAP(k, v) and
	// JSON_OBJECT(k, v).
	Call struct {
		Span
		Name        Name
		Distinct    bool
		Args        []Expr
		OrderBy     []*Order
		IgnoreNulls bool
		WithinGroup []*Order
		Filter      Expr
		Over        *Window
	}

	// NamedArg is name => value among the arguments of a call.
	NamedArg struct {
		Span
		Name  Ident
		Value Expr
	}

	// KeywordArg is an argument that follows a keyword instead of a comma, as in substring(s FROM 2 FOR 3),
	// position('a' IN s) and trim(BOTH 'x' FROM s). The value after BOTH, LEADING and TRAILING may be nil.
	//
	// FLOOR and CEIL take TO with a Keyword. The JSON functions take RETURNING with a Type, DEFAULT ON EMPTY and
	// DEFAULT ON ERROR with a value, and clauses such as NULL ON ERROR and WITH CONDITIONAL WRAPPER with neither.
	KeywordArg struct {
		Span
		Keyword string
		Value   Expr
		Type    *Type
	}

	// Extract is EXTRACT(part FROM x).
	Extract struct {
		Span
		Part string // as written
		X    Expr
	}

	// Cast is CAST(x AS type), TRY_CAST(x AS type), or the shorthand x::type.
	Cast struct {
		Span
		X              Expr
		Type           *Type
		Try, Shorthand bool
	}

	// Case is CASE [operand] WHEN .. THEN .. [ELSE ..] END.
	Case struct {
		Span
		Operand Expr
		Whens   []*When
		Else    Expr
	}

	// When is one branch of a Case.
	When struct {
		Span
		If, Then Expr
	}

	// Field is x.name, where x is more than a name.
	Field struct {
		Span
		X    Expr
		Name Ident
	}

	// Index is x[index].
	Index struct {
		Span
		X, Index Expr
	}

	// Slice is x[low:high]. Either bound may be nil.
	Slice struct {
		Span
		X, Low, High Expr
	}

	// Collate is x COLLATE name.
	Collate struct {
		Span
		X    Expr
		Name Name
	}

	// Lambda is DuckDB's LAMBDA x, y: body, or (x, y) -> body as an argument of one of Spark's higher-order functions.
	Lambda struct {
		Span
		Params []Ident
		Body   Expr
	}

	// Variable is a parameter of an enclosing Lambda, and fields within it. DuckDB's dialect has a Column instead.
	Variable struct {
		Span
		Name Name
	}

	// VariantPath is Spark's x:a.b[0].
	VariantPath struct {
		Span
		X     Expr
		Steps string // as in a JSON path: ['a']['b'][0]
		Last  string // the last name among them
	}

	// Aliased is x AS name as an argument of struct, or x AS (a, b) for a generator in the SELECT list.
	Aliased struct {
		Span
		X     Expr
		Names []Ident
	}

	// Row is (a, b), a row of VALUES, or the empty grouping set ().
	Row struct {
		Span
		Items []Expr
	}

	// List is [a, b] or ARRAY[a, b].
	List struct {
		Span
		Array bool
		Items []Expr
	}

	// Struct is {'a': 1}, whose keys are string literals, or MAP {key: value}.
	Struct struct {
		Span
		Map     bool
		Entries []*Entry
	}

	// Entry is a key and its value.
	Entry struct {
		Span
		Key, Value Expr
	}

	// GroupingSets is GROUPING SETS (..) in GROUP BY.
	GroupingSets struct {
		Span
		Keys []Expr // of Spark's GROUP BY a, b GROUPING SETS (..)
		Sets []Expr
	}
)

func (*Raw) isExpr()          {}
func (*Literal) isExpr()      {}
func (*TypedLiteral) isExpr() {}
func (*Interval) isExpr()     {}
func (*Column) isExpr()       {}
func (*Star) isExpr()         {}
func (*Param) isExpr()        {}
func (*Keyword) isExpr()      {}
func (*Unary) isExpr()        {}
func (*Binary) isExpr()       {}
func (*Is) isExpr()           {}
func (*Like) isExpr()         {}
func (*Between) isExpr()      {}
func (*In) isExpr()           {}
func (*Quantified) isExpr()   {}
func (*Exists) isExpr()       {}
func (*Subquery) isExpr()     {}
func (*Call) isExpr()         {}
func (*NamedArg) isExpr()     {}
func (*KeywordArg) isExpr()   {}
func (*Extract) isExpr()      {}
func (*Cast) isExpr()         {}
func (*Case) isExpr()         {}
func (*Field) isExpr()        {}
func (*Index) isExpr()        {}
func (*Slice) isExpr()        {}
func (*Collate) isExpr()      {}
func (*Lambda) isExpr()       {}
func (*Variable) isExpr()     {}
func (*VariantPath) isExpr()  {}
func (*Aliased) isExpr()      {}
func (*Row) isExpr()          {}
func (*List) isExpr()         {}
func (*Struct) isExpr()       {}
func (*GroupingSets) isExpr() {}

type (
	// Type is a type as written: a name, array<elem> or elem[], map<key, elem>, struct<fields>, or
	// multiset<elem>. ROW is read as struct, and TIMESTAMP WITH LOCAL TIME ZONE as timestamp_ltz.
	Type struct {
		Span
		Name    string   // in lower case, with one blank between words
		Args    []string // the numbers of decimal(10,2), varchar(10) and int[3]
		Key     *Type
		Elem    *Type
		Fields  []*ColumnDef
		NotNull bool // of a key or an element, as in array<int NOT NULL>
	}

	// ColumnDef declares a column of a table or a field of a struct.
	ColumnDef struct {
		Span
		Name      Ident
		Type      *Type
		NotNull   bool
		Default   Expr
		Generated Expr // GENERATED ALWAYS AS (..)
		Identity  *Identity
		Comment   *Literal
		Computed  Expr      // name AS value in a DeclareTable, without a Type
		Metadata  *Metadata // in a DeclareTable
	}

	// Identity is GENERATED ALWAYS|BY DEFAULT AS IDENTITY [(START WITH start INCREMENT BY step)].
	Identity struct {
		Span
		Always      bool
		Start, Step int64
	}
)
