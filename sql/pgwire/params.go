package pgwire

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// A param is a parameter's type, and its value as decode returns it.
type param struct {
	oid   uint32
	value any
}

// position returns the number of a parameter such as $1, and 0 for other tokens. In Spark's dialect that is a word.
func position(t syntax.Token) int {
	digits, word := strings.CutPrefix(t.Text, "$")
	if t.Kind != syntax.ParamToken && (t.Kind != syntax.WordToken || !word) {
		return 0
	}
	n, _ := strconv.Atoi(digits)
	return n
}

// paramCasts has the names of types in DuckDB's dialect and in the others, and a value unless a digit is one.
var paramCasts = map[uint32]struct{ duck, spark, sample string }{
	pgtype.BoolOID:        {"BOOLEAN", "BOOLEAN", "true"},
	pgtype.Int2OID:        {"SMALLINT", "SMALLINT", ""},
	pgtype.Int4OID:        {"INTEGER", "INT", ""},
	pgtype.Int8OID:        {"BIGINT", "BIGINT", ""},
	pgtype.OIDOID:         {"BIGINT", "BIGINT", ""},
	pgtype.Float4OID:      {"FLOAT", "FLOAT", ""},
	pgtype.Float8OID:      {"DOUBLE", "DOUBLE", ""},
	pgtype.DateOID:        {"DATE", "DATE", "2000-01-01"},
	pgtype.TimestampOID:   {"TIMESTAMP WITHOUT TIME ZONE", "TIMESTAMP_NTZ", "2000-01-01"},
	pgtype.TimestamptzOID: {"TIMESTAMPTZ", "TIMESTAMP_LTZ", "2000-01-01"},
	pgtype.TimeOID:        {"TIME", "", "00:00:00"},
	pgtype.IntervalOID:    {"INTERVAL", "", "1 day"},
	pgtype.UUIDOID:        {"UUID", "", "00000000-0000-0000-0000-000000000000"},
}

// samples returns sets of values with which to try describing a statement. NULL comes last, because DuckDB gives
// many expressions of it no type.
func samples(m *pgtype.Map, types []uint32) (sets [][]param) {
	if len(types) == 0 {
		return [][]param{nil}
	}
	for _, digit := range []string{"1", "0", ""} {
		set := make([]param, len(types))
		for i, oid := range types {
			set[i].oid = oid
			switch {
			case isArray(m, oid):
				set[i].value = sql.List{Of: cmp.Or(duckOf[oid], "VARCHAR"), Values: []*string{}}
			case oid == pgtype.ByteaOID:
				set[i].value = []byte{}
			case digit != "":
				set[i].value = cmp.Or(paramCasts[oid].sample, digit)
			}
		}
		sets = append(sets, set)
	}
	return sets
}

var decimalText = regexp.MustCompile(`^[-+]?0*(\d*)\.?(\d*)(?:[eE]([-+]?\d{1,3}))?$`)

// decimalType returns the smallest type that holds a number.
func decimalType(text string) string {
	m := decimalText.FindStringSubmatch(text)
	if m == nil {
		return "DOUBLE"
	}
	exponent, _ := strconv.Atoi(m[3])
	whole, scale := max(len(m[1])+exponent, 0), max(len(m[2])-exponent, 0)
	if whole+scale > 38 {
		return "DOUBLE"
	}
	return fmt.Sprintf("DECIMAL(%d, %d)", max(whole+scale, 1), scale)
}

// typed returns the expression that gives a placeholder, whose value is a text, the parameter's type.
func (p param) typed(placeholder string, d syntax.Dialect) string {
	of := paramCasts[p.oid].duck
	switch text, _ := p.value.(string); {
	case p.oid == pgtype.ByteaOID:
		return "unhex(" + placeholder + ")"
	case p.oid == pgtype.NumericOID:
		of = decimalType(text)
	case d != syntax.DuckDB:
		of = paramCasts[p.oid].spark
	}
	if of == "" {
		return placeholder
	}
	return "CAST(" + placeholder + " AS " + of + ")"
}

// count returns the value if it is a number of rows.
func (p param) count() (uint64, bool) {
	text, _ := p.value.(string)
	n, err := strconv.ParseUint(text, 10, 63)
	return n, err == nil
}

// constantFollows are the words after which the grammar takes a parameter, but no expression.
var constantFollows = []string{"of", "limit", "offset", "retain", "comment", "interval"}

// bound returns the statement with typed parameters, and their values. So the types of its result do not depend on the
// format in which a client sends them.
func (r request) bound() (text string, args map[string]any) {
	if len(r.params) == 0 {
		return r.text, nil
	}
	args = map[string]any{}
	e, partitionEnd := newEditor(r.text, r.grammar), 0
	for i, t := range e.toks {
		if t.Is("partition") && e.at(i+1).Is("(") {
			partitionEnd = closing(e.toks, i+1)
		}
		n := position(t)
		if n < 1 || n > len(r.params) {
			continue
		}
		p, name := r.params[n-1], strconv.Itoa(n)
		args[name] = p.value
		if raw, ok := p.value.([]byte); ok {
			args[name] = hex.EncodeToString(raw)
		}
		if r.grammar != syntax.DuckDB {
			e.out[i] = " :" + name
			if count, ok := p.count(); ok && e.is(i-1, "limit", "offset") { // these dialects take only a literal here
				e.out[i] = " " + strconv.FormatUint(count, 10)
			}
		}
		if i > partitionEnd && !slices.ContainsFunc(constantFollows, e.at(i-1).Is) {
			e.out[i] = p.typed(e.out[i], r.grammar)
		}
	}
	return e.String(), args
}

// paramOID returns the type of a parameter for one of DuckDB's. That of a text stays open.
func paramOID(of string) uint32 {
	if of == "" || of == "VARCHAR" {
		return 0
	}
	return cmp.Or(listOID(of), oidOf(of))
}

// inferTypes sets the types of the parameters that the client has left open, where the statement tells them.
func (c *conn) inferTypes(ctx context.Context, st *statement) error {
	if c.failed {
		return errFailed
	}
	params := make([]param, len(st.types))
	for i, oid := range st.types {
		params[i].oid = oid
	}
	return c.translated(ctx, request{text: st.text, params: params, dry: true}, func(r request) error {
		text, _ := r.bound()
		found, err := c.sql.ParamTypes(ctx, text)
		e := newEditor(text, r.grammar)
		for i, t := range e.toks {
			n := position(t)
			switch of := found[t.Text]; {
			case n < 1 || n > len(st.types) || st.types[n-1] != 0:
			case paramOID(of) != 0:
				st.types[n-1] = paramOID(of)
			case r.catalog && e.at(i-2).Is("any"):
				st.types[n-1] = pgtype.TextArrayOID
			}
		}
		return err
	})
}
