package dialect_test

import (
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
)

// value is the text of what an expression without columns comes to, in its type.
func value(text string) (string, error) {
	e, err := dialect.FlowKernels().Parse(text)
	if err != nil {
		return "", err
	}
	p, err := e.Compile(column.NewSchema(), expr.ANSI)
	if err != nil {
		return "", err
	}
	x, err := p.Value()
	if err != nil || x.Kind == column.NullScalar {
		return "NULL", err
	}
	if t := p.Type(); t.Primitive() {
		out, err := p.Column(&column.Batch{Len: 1}, t, "v")
		if err != nil {
			return "", err
		}
		x = column.ScalarAt(out, 0)
	}
	return x.Text(), nil
}

// told are mistakes that Spark makes nothing of, and their errors here.
var told = map[string]string{
	"sha2('Spark', 100)":    "there is none of 100 bits",
	"unbase64('U3B*hcms=')": "the text is no base64",
	"unhex('xy')":           "other signs than hexadecimal digits",
	"date_trunc('nope', timestamp '2015-03-05 09:32:05')": "no unit of time",
}

// All functions have the values that Spark has, and an error where that has one.
func TestFunctionsAgainstSpark(t *testing.T) {
	table, err := os.ReadFile("testdata/spark.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.TrimSpace(string(table)), "\n") {
		text, want, ok := strings.Cut(line, "\t")
		if strings.HasPrefix(line, "#") {
			continue
		}
		if !ok {
			t.Errorf("%s has no answer: run testdata/record_flow.py", line)
		}
		got, err := value(text)
		if why := told[text]; why != "" {
			if err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("%s is %s (%v), not refused because %s", text, got, err, why)
			}
			continue
		}
		if fails := strings.HasPrefix(want, "!"); fails != (err != nil) || !fails && strings.NewReplacer("\r", "", "\n", `\n`).Replace(got) != want {
			t.Errorf("%s\n\tis %s (%v)\n\twant %s", text, got, err, want)
		}
	}
}
