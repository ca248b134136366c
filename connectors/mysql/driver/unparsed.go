package driver

import (
	"slices"
	"strings"

	"github.com/pingcap/tidb/pkg/parser"
)

// tokens are the words and punctuation of a statement, without comments and quotes.
type tokens []string

// tokens runs the parser's lexer, which also copes with syntax that its grammar lacks.
func (s statement) tokens() (all tokens) {
	scanner := parser.NewScanner(s.text())
	scanner.SetSQLMode(s.mode)
	for empty := 0; empty < 8; { // the lexer reports the end as it does an empty string
		word, isText := scanner.LexLiteral().(string)
		empty++
		if word != "" || !isText {
			all, empty = append(all, word), 0
		}
	}
	return all
}

// has tells whether token i is one of some keywords.
func (t tokens) has(i int, keywords ...string) bool {
	return i >= 0 && i < len(t) && slices.ContainsFunc(keywords, func(k string) bool { return strings.EqualFold(k, t[i]) })
}

// after returns the index of the first token from i on that is none of some keywords.
func (t tokens) after(i int, keywords ...string) int {
	for t.has(i, keywords...) {
		i++
	}
	return i
}

// name reads the name that starts at token i.
func (t tokens) name(i int, database string) tableName {
	switch {
	case t.has(i+1, ".") && i+2 < len(t):
		return tableName{t[i], t[i+2]}
	case i < len(t):
		return tableName{database, t[i]}
	}
	return tableName{}
}

// otherObjects are what CREATE, ALTER and DROP can name without changing the rows of a table.
var otherObjects = []string{
	"DEFINER", "ALGORITHM", "SQL", "VIEW", "TRIGGER", "PROCEDURE", "FUNCTION", "AGGREGATE", "EVENT", "PACKAGE", "LIBRARY", "USER", "ROLE", "SERVER",
	"SEQUENCE", "TABLESPACE", "UNDO", "LOGFILE", "INSTANCE", "RESOURCE", "SPATIAL", "FULLTEXT", "UNIQUE", "VECTOR", "TEMPORARY",
}

// unparsed returns the effects of a statement without a syntax tree. The parser lacks stored programs, spatial types,
// invisible columns and MariaDB's extensions. The first words still tell the kind of statement and its table. Of any
// other statement, each word may be a table that it changes.
func (s statement) unparsed() (all []effect) {
	t := s.tokens()
	if t.has(0, "SET") && t.has(1, "STATEMENT") { // MariaDB's SET STATEMENT name = value FOR statement
		t = t[slices.IndexFunc(t, func(word string) bool { return strings.EqualFold(word, "FOR") })+1:]
	}
	object := t.after(1, "OR", "REPLACE", "ONLINE", "IGNORE")
	target := t.name(t.after(object+1, "IF", "NOT", "EXISTS"), s.database)
	switch {
	case t.has(0, "GRANT", "REVOKE", "ANALYZE", "OPTIMIZE", "FLUSH", "INSTALL", "UNINSTALL"),
		t.has(0, "SET") && t.has(1, "PASSWORD", "DEFAULT"),
		t.has(0, "CREATE", "ALTER", "DROP", "RENAME") && t.has(object, otherObjects...),
		t.has(0, "CREATE") && t.has(object, "INDEX"):
		return nil
	case t.has(0, "CREATE", "ALTER") && t.has(object, "DATABASE", "SCHEMA"):
		if t.has(2, "REPLACE") && t.has(1, "OR") {
			return []effect{{name: tableName{database: target.table}, action: dropped}}
		}
		return nil
	case t.has(0, "CREATE") && t.has(object, "TABLE") && t.has(object+1, "IF"):
		return []effect{{name: target, action: createdIfAbsent}}
	case t.has(0, "CREATE") && t.has(object, "TABLE"):
		return []effect{{name: target, action: created}}
	case t.has(0, "REPAIR"): // it may discard damaged rows
		for i := 1; i < len(t); i++ {
			if t.has(i-1, "TABLE", "TABLES", ",") {
				all = append(all, effect{name: t.name(i, s.database), action: rewritten})
			}
		}
	case t.has(0, "ALTER") && t.has(object, "TABLE"):
		all = append(all, effect{name: target, action: rewritten})
		for i := object + 2; i < len(t); i++ { // RENAME TO t, EXCHANGE PARTITION p WITH TABLE t, CONVERT TABLE t
			if t.has(i-1, "TABLE", "RENAME") || t.has(i-1, "TO", "AS", "=") && t.has(i-2, "RENAME") {
				all = append(all, effect{name: t.name(i, s.database), action: rewritten})
			}
		}
	default:
		for i := range t {
			if t[i] != "" && t[i] != "." && !t.has(i-1, ".") {
				all = append(all, effect{name: t.name(i, s.database), action: mentioned})
			}
		}
	}
	return all
}

// outline returns the first words of a statement for a message. It ends before any values, which may be confidential.
func (t tokens) outline() string {
	n := 0
	for n < min(len(t), 6) && (n == 0 || !t.has(n, "(", "=", "SET", "VALUES", "VALUE", "WHERE", "SELECT")) {
		n++
	}
	return strings.ReplaceAll(strings.Join(t[:n], " "), " . ", ".")
}
