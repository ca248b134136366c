package dialect

import (
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// pinnedOperands has what stands for #n, #s and so on in testdata/released_trees.tsv. It must not change.
var pinnedOperands = map[byte]string{
	'B': "b;true;false;i > 0",
	'i': "i;y;l;2;0;-1;3S;2Y;'2';-(3);int(5)",
	'n': "i;l;f;x;d;e;2;1.25;0.5;2e0;'1.5';floor(x);12S",
	's': "s;p;'a';'';'day';'yyyy-MM';'UTC';'$.a';'(a)';'[[:alpha:]]';'a INT';'999';'hex';X'61';unhex(s)",
	't': "dt;ts;w;'2026-01-31';DATE '2026-01-31';TIMESTAMP '2026-01-31 10:00:00.5';CAST(ts AS TIMESTAMP_NTZ)",
	'v': "INTERVAL '1' DAY;INTERVAL '2' MONTH;INTERVAL '90' MINUTE;(ts - tu)",
	'a': "a;array(s, p);array(1.5);array(m);array(a);array((i, s));array()",
	'm': "m;map('sep', '|');map(1, s)",
	'o': "NULL;(i, s);named_struct('u', d).u;parse_json(js)",
	'L': "v -> v;v -> v > 1;(u, v) -> u + v;(u, v) -> v > i;(k, u, v) -> u",
	'T': "INT;BIGINT;DOUBLE;FLOAT;DECIMAL(8, 3);STRING;BOOLEAN;DATE;TIMESTAMP;TIMESTAMP(3);BINARY;CHAR(3);" +
		"ARRAY<STRING>;ARRAY<BIGINT>;VARIANT",
}

var pinnedPlaceholder = regexp.MustCompile(`#[a-zA-Z]`)

// pinnedSamples returns the expressions that a form stands for. #x is any operand, and #R a random expression.
func pinnedSamples(form string, line int) (texts []string) {
	if !pinnedPlaceholder.MatchString(form) {
		return []string{form}
	}
	r := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(form))), uint64(line)))
	for range 16 {
		texts = append(texts, pinnedPlaceholder.ReplaceAllStringFunc(form, func(p string) string {
			kind := p[1]
			switch {
			case kind == 'R':
				return randomExpression(r, "IDXSBT"[r.IntN(6)], 3)
			case kind == 'x' || kind != 'T' && r.IntN(8) == 0:
				kind = "Biinnssttvamo"[r.IntN(13)]
			}
			operands := strings.Split(pinnedOperands[kind], ";")
			return operands[r.IntN(len(operands))]
		}))
	}
	return texts
}

func writeTree(w io.Writer, t expr.Tree) {
	var typ []byte
	if t.Type != nil {
		typ, _ = t.Type.MarshalJSON()
	}
	fmt.Fprintln(w, t.Op, t.Name, int(t.Value.Kind), t.Value.Text(), t.Type, string(typ), t.Maybe, t.Strict, len(t.Args))
	for _, a := range t.Args {
		writeTree(w, a)
	}
}

// writeBound writes all that a plan stores of an expression or an aggregate.
func writeBound(w io.Writer, s Scope, text string, in *column.Schema) error {
	x, err := parse(s.Dialect, text)
	if err != nil {
		return err
	}
	write := func(e *expr.Expr) {
		if e != nil {
			writeTree(w, e.Tree())
		}
	}
	call, ok := x.(*syntax.Call)
	if !ok || !s.IsAggregate(call.Name) {
		e, err := s.Expr(x, in)
		write(e)
		return err
	}
	a, err := s.Aggregate(call, in)
	var results []*expr.Expr
	for k, c := range a.Calls {
		fmt.Fprintln(w, c.Function, c.Distinct, c.Wide)
		write(c.Argument)
		write(c.Filter)
		results = append(results, &expr.Expr{Op: "col", Name: []string{fmt.Sprint(k)}})
	}
	if a.Result != nil {
		write(a.Result(results))
	}
	return err
}

// The tree of an expression identifies the state of a job, so the released dialects bind what they accepted as they
// always did. Each line of the file has a form, a bit for each sample and dialect that was accepted, and a hash of
// those trees. The binder of 882c85cc wrote it, and it is never rewritten.
func TestReleasedTrees(t *testing.T) {
	data, err := os.ReadFile("testdata/released_trees.tsv")
	must(t, err)
	in := loadTable(t).batch.Schema
	for n, line := range strings.Split(strings.TrimSpace(string(data)), "\n") {
		fields, trees := strings.Split(line, "\t"), sha256.New()
		accepted, err := strconv.ParseUint(fields[1], 16, 64)
		must(t, err)
		for _, text := range pinnedSamples(fields[0], n) {
			for _, d := range []Dialect{SparkV1, Flink, Either} {
				if accepted&1 == 1 {
					if err := writeBound(trees, Scope{Dialect: d}, text, in); err != nil {
						t.Errorf("%s no longer accepts %s: %v", d.Name(), text, err)
					}
				}
				accepted >>= 1
			}
		}
		if fmt.Sprintf("%.4x", trees.Sum(nil)) != fields[2] {
			t.Errorf("line %d: a released dialect binds %s to another tree: keep the old one by a rule", n+1, fields[0])
		}
	}
}
