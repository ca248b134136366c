package dialect

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A difference is an expression for which Spark and Flink can return different values. Where one of them returns a
// value and Spark fails, there is none, because an error is not silent.
type difference struct{ what, spark, flink string }

// differences lists them all, for the manual.
var differences []*difference

func differ(what, spark, flink string) *difference {
	differences = append(differences, &difference{what, spark, flink})
	return differences[len(differences)-1]
}

var (
	backslashes     = differ("a backslash in a string", "starts an escape", "is a character")
	integerDivision = differ("/ of integers", "gives a fraction (7 / 2 is 3.5)", "drops the fraction (7 / 2 is 3)")
	integerAverage  = differ("avg or variance of integers", "gives a fraction", "drops the fraction")
	arrayIndex      = differ("an array index", "counts from 0", "counts from 1")
	rowEquality     = differ("a comparison of rows", "takes two nulls as equal", "is null where a field is")
	likeEscape      = differ("LIKE without ESCAPE", "escapes with a backslash", "has no escape character")
	dateInterval    = differ("a date plus hours, minutes or seconds", "gives a timestamp", "adds only whole days")
	booleanText     = differ("a boolean as a string", "is true or false", "is TRUE or FALSE")
	timestampText   = differ("a timestamp as a string", "has no trailing zeros", "has all digits of its type")
	textLength      = differ("a cast to CHAR(n) or VARCHAR(n)", "keeps the string", "cuts or pads it to n")
	tryInteger      = differ("TRY_CAST to an integer", "is null for '1.5' and on overflow", "gives 1, and wraps around")
	isoTime         = differ("to_timestamp or TRY_CAST to a time", "reads ISO 8601 with T and zones", "is null for those")
	extremeNulls    = differ("greatest or least", "skips nulls", "is null with a null")
	logarithm       = differ("a logarithm of 0 or less", "is null", "is -Infinity or NaN")
	secondPart      = differ("EXTRACT(SECOND ..)", "has the fraction", "drops the fraction")
	monthCount      = differ("timestampdiff in months or years", "is 0 from January 31 to February 28", "is 1 month")
	epochUnit       = differ("to_timestamp_ltz of a number", "reads seconds", "reads milliseconds")
	substringBounds = differ("substring with a negative argument", "returns what is in range", "is null or empty")
	locateStart     = differ("locate from a position below 1", "is 0", "searches from the start")
	overlayBounds   = differ("overlay beyond the end of a string", "appends", "keeps the string")
	padding         = differ("lpad or rpad with no pad or length", "returns a string", "is null")
	emptySearch     = differ("replace of an empty string", "keeps the string", "inserts at each position")
	trimOrder       = differ("ltrim or rtrim with two arguments", "takes the characters first", "takes the string first")
	wordStarts      = differ("initcap", "starts words after spaces", "starts them after all but A-Z, 0-9")
	firstCharacter  = differ("ascii", "returns the first code point", "returns the first byte")
	noMatch         = differ("regexp_extract", "is empty without a match; group 1", "is null without a match; group 0")
	replacement     = differ("$1 in regexp_replace", "stands for a group", "is plain text")
	splitting       = differ("split", "takes a pattern; '' has one part", "takes plain text; '' has none")
	mapSplitting    = differ("str_to_map", "splits at : and keeps empty entries", "splits at = and drops the last ones")
	containsNull    = differ("array_contains with null elements", "is null without a match", "is false without a match")
	removeNull      = differ("array_remove of null", "is null", "removes the nulls")
	firstNulls      = differ("first_value or last_value", "can return a null", "skips nulls")
	listSeparator   = differ("listagg without a separator", "uses none", "uses a comma")
	collectedNulls  = differ("array_agg", "skips nulls", "keeps nulls")
)

func (d *difference) at(pos int) *syntax.Error {
	return &syntax.Error{Code: DialectsDiffer, Pos: pos,
		Message: fmt.Sprintf("%s %s in Spark and %s in Flink, and this file uses Flink's syntax: "+
			"start it with SET 'sql.dialect' = 'flink'; or SET 'sql.dialect' = 'spark';", d.what, d.spark, d.flink)}
}

// asFlink reports whether an expression that the dialects read differently has Flink's meaning.
func (b *binder) asFlink(at syntax.Node, d *difference) bool {
	if b.refuseDifferences {
		panic(d.at(at.Pos().From))
	}
	return b.flinkValues
}

// CheckStrings refuses the strings of a text that Spark and Flink read differently, if the dialect is Either. Such a
// text is parsed as Spark's, and its tree does not show how a string was written.
func (d Dialect) CheckStrings(text string) (refused []*syntax.Error) {
	if !d.Rules().refuseDifferences {
		return nil
	}
	for t := range syntax.Tokens(text, syntax.Spark) {
		written := t.Of(text)
		if t.Kind == syntax.StringToken && written[0] == '\'' &&
			t.Text != strings.ReplaceAll(written[1:len(written)-1], "''", "'") {
			refused = append(refused, backslashes.at(t.From))
		}
	}
	return refused
}
