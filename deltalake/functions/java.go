package functions

import (
	"time"

	"github.com/weirstream/weir/deltalake/column/spark"
)

// A JavaRegexp is a regular expression with Java's meaning, for functions outside this package.
type JavaRegexp struct{ r *javaRegexp }

// CompileJava compiles a regular expression, or takes it from a cache.
func CompileJava(source string) (JavaRegexp, error) {
	r, err := javaPattern(source)
	return JavaRegexp{r}, err
}

// Groups returns the name of each group from group 1 on. It is empty for a group without a name.
func (j JavaRegexp) Groups() []string { return j.r.groups }

// Matches returns the bounds of the groups of the first n matches, or of all if n is negative. It fails if a match
// backtracks for too long.
func (j JavaRegexp) Matches(text string, n int) ([][]int, error) { return j.r.matches([]byte(text), n) }

// Replace replaces the first n matches, or all if n is negative. A replacement can refer to groups, as in $1.
func (j JavaRegexp) Replace(text string, n int, replacement func(bounds []int) (string, error)) (string, error) {
	in := []byte(text)
	all, err := j.r.matches(in, n)
	if err != nil {
		return "", err
	}
	var out []byte
	done := 0
	for _, bounds := range all {
		template, err := replacement(bounds)
		if err != nil {
			return "", err
		}
		out, err = j.r.expand(append(out, in[done:bounds[0]]...), []byte(template), in, bounds)
		if err != nil {
			return "", err
		}
		done = bounds[1]
	}
	return string(mended(append(out, in[done:]...))), nil
}

// JavaZone returns the time zone with one of Java's zone IDs.
func JavaZone(id string) (*time.Location, error) { return spark.Zone(id) }

// Cached returns a function that remembers the recent results of compile. It is safe for concurrent use.
func Cached[T any](compile func(string) (T, error)) func(string) (T, error) {
	cache := new(patternCache[T])
	return func(text string) (T, error) { return cache.get(text, compile) }
}
