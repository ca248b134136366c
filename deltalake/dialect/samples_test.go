package dialect

import (
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"strings"
)

// pinnedOperands has what stands for #n, #s and so on in testdata/forms.txt.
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
