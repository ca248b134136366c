package avro

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
)

var seed = flag.String("seed", "1", "of the schema histories that fastavro resolves")

// A historyCase is two versions of a schema, with fastavro's resolution of a file.
type historyCase struct {
	File           []byte
	Writer, Reader string
	Rows           []string // as JSON; empty where fastavro refuses the value
	Plain          bool     // the history has neither aliases nor defaults
	Older          bool     // the reader's version is
}

// Each version of a random history reads the values of each other version as fastavro does. Declared columns do so too,
// unless an alias or a default is needed.
func TestAgainstFastavro(t *testing.T) {
	testenv.Part(t, "kafka")
	cmd := exec.CommandContext(t.Context(), testenv.Python(t), "testdata/histories.py", *seed, "200")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	check(t, err)
	counts := map[string]int{}
	for line := range bytes.Lines(out) {
		var c historyCase
		check(t, json.Unmarshal(line, &c))
		c.compare(t, c.Reader, counts)
		if c.Plain && !c.Older {
			c.compare(t, "", counts)
		}
	}
	t.Log(counts)
}

func (c *historyCase) compare(t *testing.T, readerSchema string, counts map[string]int) {
	reader, err := Parse(Definition{Text: c.Reader}, Definition{}, Standard)
	check(t, err)
	columns, file := column.NewSchema(reader.Types()[0].Column().Fields...), NewFile(bytes.NewReader(c.File), readerSchema)
	for _, want := range c.Rows {
		got := ""
		v, err := file.Next()
		if err == nil {
			got, err = readRow(t, v, columns)
		}
		switch {
		case want == "" && err != nil:
			counts["refused by both"]++
		case want != "" && got == readJSON(t, []byte(want), columns):
			counts["equal"]++
		case want != "" && readerSchema == "" && strings.Contains(c.Writer, `"float"`) &&
			withFloatDigits(got) == withFloatDigits(readJSON(t, []byte(want), columns)):
			counts["equal but for the digits of a float in a double column"]++
		case want == "" && c.Older:
			// fastavro also refuses an empty array or map whose items could not be resolved.
			if strings.Contains(got, "[]") || strings.Contains(got, "{}") {
				counts["empty, and refused only by fastavro"]++
				break
			}
			fallthrough
		default:
			counts["different"]++
			t.Errorf("%s\nas %s (%t)\n got %s %v\nwant %s", c.Writer, c.Reader, readerSchema != "", got, err, want)
		}
	}
}

var fraction = regexp.MustCompile(`\d+\.\d+`)

// withFloatDigits shortens the numbers that are exactly a float to the digits of that float.
func withFloatDigits(text string) string {
	return fraction.ReplaceAllStringFunc(text, func(number string) string {
		if f, _ := strconv.ParseFloat(number, 64); f == float64(float32(f)) {
			return strconv.FormatFloat(f, 'f', -1, 32)
		}
		return number
	})
}
