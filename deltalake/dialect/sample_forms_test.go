package dialect

import (
	"math/rand/v2"
	"regexp"
	"strings"
)

// forms has expressions of each kind: Integer, Decimal, X for double, String, Boolean, Timestamp and K for a small
// integer. $I stands for an integer, and so on.
var forms = map[byte][]string{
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

var placeholder = regexp.MustCompile(`\$[A-Z]`)

func randomExpression(r *rand.Rand, kind byte, depth int) string {
	form := forms[kind][r.IntN(len(forms[kind]))]
	if depth <= 0 && strings.Contains(form, "$") {
		return randomExpression(r, kind, depth)
	}
	return placeholder.ReplaceAllStringFunc(form, func(p string) string { return randomExpression(r, p[1], depth-1) })
}
