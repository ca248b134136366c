package dialect

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/flink/flinktest"
	"github.com/weirstream/weir/internal/testenv"
)

// forms has expressions of each kind: Integer, Decimal, X for double, String, Boolean, Timestamp and K for a small
// integer. $I stands for an integer, and so on. None fails in Flink.
var forms = map[byte][]string{
	'I': {
		"i", "l", "$K", "($I + $I)", "($I - $K)", "($I * $K)", "($I / j)", "MOD($I, j)", "ABS($I)", "CHAR_LENGTH($S)", "POSITION(TRIM($S) IN s)",
		"CAST($D AS BIGINT)", "CASE WHEN $B THEN $I ELSE $I END", "COALESCE($I, $I)", "GREATEST(i, j)", "NULLIF($I, $K)", "ROUND($I, -1)",
		"EXTRACT(DOY FROM $T)", "WEEK($T)", "HOUR($T)", "TIMESTAMPDIFF(MONTH, $T, $T)", "TIMESTAMPDIFF(MINUTE, $T, $T)", "TRY_CAST($S AS INT)", "a[j + $K]",
	},
	'K': {"j", "y", "2", "5", "(-j)"},
	'D': {
		"d", "e", "1.25", "($D + $D)", "($D - $I)", "(d * $D)", "($D * $K)", "($D / j)", "($D / 0.7)", "MOD($D, 7)", "ROUND($D, 1)", "FLOOR($D)", "CEIL($D)",
		"ABS($D)", "CASE WHEN $B THEN $D ELSE $I END", "COALESCE($D, $D)", "LEAST(d, 1.25)", "CAST($I AS DECIMAL(25, 3))", "TRUNCATE($D, 1)",
	},
	'X': {"x", "($X * $X)", "($X / j)", "($X * $D)", "FLOOR($X)", "SQRT(ABS($X))", "CAST($D AS DOUBLE)", "ROUND($X, 2)", "LN(ABS($X) + 1)", "SIGN($X)"},
	'S': {
		"s", "p", "n", "($S || $S)", "UPPER($S)", "INITCAP($S)", "TRIM($S)", "TRIM(LEADING 'a1' FROM $S)", "SUBSTRING($S FROM $K)", "SUBSTRING($S, $K, $K)",
		"LEFT($S, $K)", "RIGHT($S, $K)", "LPAD($S, $K, $S)", "REPLACE($S, $S, p)", "REVERSE($S)", "SPLIT_INDEX($S, 'b', $K)", "CONCAT_WS(p, $S, $S)",
		"OVERLAY($S PLACING p FROM $K FOR $K)", "REGEXP_EXTRACT($S, '(^|[a,])b(.?)', 2)", "REGEXP_REPLACE($S, '[a1]*', p)", "CAST($I AS STRING)",
		"CAST($D AS STRING)", "CAST($B AS STRING)", "DATE_FORMAT($T, 'YYYY-ww yy-M-d HH:mm:ss.SS')", "CASE WHEN $B THEN $S END",
	},
	'B': {
		"b", "($I < $I)", "($D >= $I)", "($D = $D)", "($S < $S)", "($T <= $T)", "($B AND $B)", "($B OR $B)", "(NOT $B)", "($S IS NULL)", "($B IS NOT TRUE)",
		"($I BETWEEN $K AND $I)", "($I IN (0, 1, 7))", "($S LIKE '%a_%')", "($S SIMILAR TO '%[0-9]+')", "($I IS DISTINCT FROM $I)",
	},
	'T': {
		"ts", "tu", "($T + INTERVAL '1' MONTH)", "($T + INTERVAL '36' HOUR)", "TIMESTAMPADD(DAY, ABS($K), $T)", "FLOOR($T TO WEEK)", "FLOOR($T TO HOUR)",
		"CEIL(tu TO MONTH)", "CEIL($T TO DAY)", "CEIL($T TO WEEK)", "TO_TIMESTAMP(DATE_FORMAT($T, 'yyyy-MM-dd HH:mm:ss'))",
	},
}

var placeholder = regexp.MustCompile(`\$[A-Z]`)

func randomExpression(r *rand.Rand, kind byte, depth int) string {
	form := forms[kind][r.IntN(len(forms[kind]))]
	if depth <= 0 && strings.Contains(form, "$") {
		return randomExpression(r, kind, depth)
	}
	return placeholder.ReplaceAllStringFunc(form, func(p string) string { return randomExpression(r, p[1], depth-1) })
}

// randomRow returns a row like those of testdata/rows.json. Its times are often at the ends of months.
func randomRow(r *rand.Rand) []any {
	word := func(most int) string {
		var b strings.Builder
		for range r.IntN(most + 1) {
			b.WriteRune([]rune("aabb1,. -Zé")[r.IntN(11)])
		}
		return b.String()
	}
	moment := func() time.Time {
		return time.Date(2023+r.IntN(3), time.Month(1+r.IntN(4)), r.IntN(6)-3, r.IntN(2)*r.IntN(24), 0, 0, r.IntN(2)*r.IntN(1000)*1e6, time.UTC)
	}
	const layout = "2006-01-02 15:04:05.000"
	row := []any{
		r.IntN(2) == 0, r.IntN(9) - 2, r.IntN(2000) - 1000, (1 + r.IntN(6)) * (1 - 2*r.IntN(2)), r.Int64N(1e10) - 5e9, 0.5, r.NormFloat64() * 100,
		fmt.Sprintf("%.2f", r.NormFloat64()*1000), fmt.Sprintf("%.10f", r.NormFloat64()), word(9), word(2), fmt.Sprint(r.IntN(200) - 100), "", "",
		moment().Format(time.DateOnly), moment().Format(layout), moment().Format(layout), []any{r.IntN(9), nil, 3}, nil,
	}
	row[r.IntN(len(row))] = nil
	return row
}

// roundedComparison shows a difference that the manual has: Flink finds 1.714286 equal to a DECIMAL(38, 0) of 2.
const roundedComparison = "((TRUNCATE(1.25, 1) / 0.7) = CEIL((e + 1.25)))"

// compareRandom checks 40 random expressions for each seed. Weir may fail where a number overflows.
func compareRandom(t *testing.T, from, to uint64, run func(...flink.Script) []flink.Result) {
	var tables []*table
	var expressions [][]string
	var scripts []flink.Script
	for seed := from; seed < to; seed++ {
		r := rand.New(rand.NewPCG(seed, 49))
		in := loadTable(t, randomRow(r), randomRow(r), randomRow(r), randomRow(r), randomRow(r))
		texts := make([]string, 40)
		for i := range texts {
			for len(texts[i]) < 12 {
				texts[i] = randomExpression(r, "IIDDXSSSBT"[i%10], 3)
			}
		}
		tables, expressions, scripts = append(tables, in), append(expressions, texts), append(scripts, in.script(texts))
	}
	all, stricter := 0, 0
	for i, r := range run(scripts...) {
		for _, want := range flinkAnswers(t, expressions[i], r) {
			if want.Expression == roundedComparison {
				if !slices.Contains(want.Values, any(true)) {
					t.Errorf("%s no longer holds in Flink", want.Expression)
				}
				for row, value := range want.Values {
					if value != nil {
						want.Values[row] = false
					}
				}
			}
			_, _, err := tables[i].compute(t, Flink, want.Expression)
			if err != nil {
				t.Errorf("%s: %v", want.Expression, err)
			}
			all++
			if tables[i].check(t, Flink, want) {
				stricter++
			}
		}
	}
	t.Logf("%d of %d expressions fail for a row where Flink has a value", stricter, all)
	if stricter > all/20 {
		t.Error("that is too many")
	}
}

func TestRandomExpressions(t *testing.T) {
	compareRandom(t, 0, 5, func(scripts ...flink.Script) []flink.Result {
		return flinktest.Recorded(t, "testdata/flink_random.jsonl", scripts...)
	})
}

func TestRandomExpressionsOnFlink(t *testing.T) {
	testenv.Part(t, "flink")
	compareRandom(t, 5, 30, func(scripts ...flink.Script) []flink.Result { return flinktest.Run(t, scripts...) })
}
