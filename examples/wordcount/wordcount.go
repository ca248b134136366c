// Package wordcount counts the words of a topic: the table has a row for each.
package wordcount

import (
	"iter"
	"strings"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/stream"
)

// A Count is how often a word has come.
type Count struct {
	Word string
	N    int64
}

// Build is the job.
func Build(g *stream.Graph) error {
	lines := stream.Read(g, "lines", kafka.Topic("lines", stream.Text()))
	words := stream.FlatMap(lines, "words", func(line string) iter.Seq[string] { return strings.FieldsSeq(line) })
	counts := stream.Aggregate(stream.KeyBy(words, strings.ToLower), "counts", stream.AllTime(),
		func(n *int64, _ string) { *n++ }, func(p stream.Pane[string], n int64) Count { return Count{p.Key, n} })
	stream.Write(counts, "table", delta.Table("gold/words", delta.Key("word")))
	return nil
}
