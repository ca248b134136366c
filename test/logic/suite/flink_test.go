package suite

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// flinkForms has expressions of each kind: Integer, Decimal, X for double, String, Boolean, Timestamp and K for a small
// integer. $I stands for an integer, and so on. None fails in Flink.
var flinkForms = map[byte][]string{
	'I': {
		"i", "l", "$K", "($I + $I)", "($I - $K)", "($I * $K)", "($I / j)", "MOD($I, j)", "ABS($I)",
		"CHAR_LENGTH($S)", "POSITION(TRIM($S) IN s)", "CAST($D AS BIGINT)", "CASE WHEN $B THEN $I ELSE $I END",
		"COALESCE($I, $I)", "GREATEST(i, j)", "NULLIF($I, $K)", "ROUND($I, -1)", "EXTRACT(DOY FROM $T)", "WEEK($T)",
		"HOUR($T)", "TIMESTAMPDIFF(MONTH, $T, $T)", "TIMESTAMPDIFF(MINUTE, $T, $T)", "TRY_CAST($S AS INT)",
		"a[j + $K]",
	},
	'K': {
		"j", "y", "2", "5", "(-j)",
	},
	'D': {
		"d", "e", "1.25", "($D + $D)", "($D - $I)", "(d * $D)", "($D * $K)", "($D / j)", "($D / 0.7)", "MOD($D, 7)",
		"ROUND($D, 1)", "FLOOR($D)", "CEIL($D)", "ABS($D)", "CASE WHEN $B THEN $D ELSE $I END", "COALESCE($D, $D)",
		"LEAST(d, 1.25)", "CAST($I AS DECIMAL(25, 3))", "TRUNCATE($D, 1)",
	},
	'X': {
		"x", "($X * $X)", "($X / j)", "($X * $D)", "FLOOR($X)", "SQRT(ABS($X))", "CAST($D AS DOUBLE)",
		"ROUND($X, 2)", "LN(ABS($X) + 1)", "SIGN($X)",
	},
	'S': {
		"s", "p", "n", "($S || $S)", "UPPER($S)", "INITCAP($S)", "TRIM($S)", "TRIM(LEADING 'a1' FROM $S)",
		"SUBSTRING($S FROM $K)", "SUBSTRING($S, $K, $K)", "LEFT($S, $K)", "RIGHT($S, $K)", "LPAD($S, $K, $S)",
		"REPLACE($S, $S, p)", "REVERSE($S)", "SPLIT_INDEX($S, 'b', $K)", "CONCAT_WS(p, $S, $S)",
		"OVERLAY($S PLACING p FROM $K FOR $K)", "REGEXP_EXTRACT($S, '(^|[a,])b(.?)', 2)",
		"REGEXP_REPLACE($S, '[a1]*', p)", "CAST($I AS STRING)", "CAST($D AS STRING)", "CAST($B AS STRING)",
		"DATE_FORMAT($T, 'YYYY-ww yy-M-d HH:mm:ss.SS')", "CASE WHEN $B THEN $S END",
	},
	'B': {
		"b", "($I < $I)", "($D >= $I)", "($D = $D)", "($S < $S)", "($T <= $T)", "($B AND $B)", "($B OR $B)",
		"(NOT $B)", "($S IS NULL)", "($B IS NOT TRUE)", "($I BETWEEN $K AND $I)", "($I IN (0, 1, 7))",
		"($S LIKE '%a_%')", "($S SIMILAR TO '%[0-9]+')", "($I IS DISTINCT FROM $I)",
	},
	'T': {
		"ts", "tu", "($T + INTERVAL '1' MONTH)", "($T + INTERVAL '36' HOUR)", "TIMESTAMPADD(DAY, ABS($K), $T)",
		"FLOOR($T TO WEEK)", "FLOOR($T TO HOUR)", "CEIL(tu TO MONTH)", "CEIL($T TO DAY)", "CEIL($T TO WEEK)",
		"TO_TIMESTAMP(DATE_FORMAT($T, 'yyyy-MM-dd HH:mm:ss'))",
	},
}

var flinkKind = regexp.MustCompile(`\$[A-Z]`)

func randomExpression(r *rand.Rand, kind byte, depth int) string {
	form := flinkForms[kind][r.IntN(len(flinkForms[kind]))]
	if depth <= 0 && strings.Contains(form, "$") {
		return randomExpression(r, kind, depth)
	}
	return flinkKind.ReplaceAllStringFunc(form, func(p string) string { return randomExpression(r, p[1], depth-1) })
}

// randomRow returns the literals of a row for tables/common.logic. Its times are often at the ends of months.
func randomRow(r *rand.Rand) []any {
	word := func(most int) (text string) {
		for range r.IntN(most + 1) {
			text += string([]rune("aabb1,. -Zé")[r.IntN(11)])
		}
		return "'" + text + "'"
	}
	moment := func() time.Time {
		return time.Date(2023+r.IntN(3), time.Month(1+r.IntN(4)), r.IntN(6)-3,
			r.IntN(2)*r.IntN(24), 0, 0, r.IntN(2)*r.IntN(1000)*1e6, time.UTC)
	}
	const layout = "'2006-01-02 15:04:05.000'"
	row := []any{
		r.IntN(2) == 0, r.IntN(9) - 2, r.IntN(2000) - 1000, (1 + r.IntN(6)) * (1 - 2*r.IntN(2)), r.Int64N(1e10) - 5e9,
		0.5, r.NormFloat64() * 100, fmt.Sprintf("%.2f", r.NormFloat64()*1000), fmt.Sprintf("%.10f", r.NormFloat64()),
		word(9), word(2), r.IntN(200) - 100, "''", "''", moment().Format("'2006-01-02'"), moment().Format(layout),
		moment().Format(layout), fmt.Sprintf("array(%d, null, 3)", r.IntN(9)), "null",
	}
	row[r.IntN(len(row))] = "null"
	return row
}

// randomFlinkFile returns 40 expressions for each seed, over the common table with five random rows more.
func randomFlinkFile(t *testing.T, from, to uint64) *File {
	common, err := os.ReadFile("../testdata/tables/common.logic")
	must(t, err)
	_, columns, _ := strings.Cut(strings.TrimSpace(string(common)), "table t\n")
	text := "dialect flink\njudge flink\n"
	for seed := from; seed < to; seed++ {
		r, lines := rand.New(rand.NewPCG(seed, 49)), strings.Split(columns, "\n")
		for range 5 {
			for k, value := range randomRow(r) {
				lines[k] += fmt.Sprint(separator, value)
			}
		}
		text += fmt.Sprintf("\ntable t%d\n%s\nfrom t%[1]d\n", seed, strings.Join(lines, "\n"))
		for i := range 40 {
			var expression string
			for len(expression) < 12 {
				expression = randomExpression(r, "IIDDXSSSBT"[i%10], 3)
			}
			text += "expr " + expression + "\n"
		}
	}
	f, err := Parse("random.logic", text)
	must(t, err)
	return f
}

// roundedComparison shows a difference that the manual has: Flink finds 1.714286 equal to a DECIMAL(38, 0) of 2.
const roundedComparison = "((TRUNCATE(1.25, 1) / 0.7) = CEIL((e + 1.25)))"

// Random expressions have real Flink's values. Weir may fail in a row where a number overflows.
func TestRandomExpressionsOnFlink(t *testing.T) {
	testenv.Part(t, "sql")
	f := randomFlinkFile(t, 5, 30)
	must(t, Record(map[string]Judge{"flink": Flink(t)}, f))
	var r Report
	r.Run(Evaluator(), slices.DeleteFunc(f.Cases, func(c *Case) bool { return c.Text == roundedComparison }))
	differences := r.Differences()
	t.Log("\n" + differences + r.Summary())
	if r.Count(Accepted, Different) > 0 || r.Count(Refused) > len(f.Cases)/20 ||
		strings.Contains(differences, Analysis) {
		t.Error("an expression differs or is refused, or more than 5 % fail in a row")
	}
}
