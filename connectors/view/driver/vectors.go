package driver

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// Some readers refuse a table whose protocol has deletion vectors, even if no file has one. When a view stops using
// them, compaction therefore rewrites the files that have one, and its last commit removes the feature. No concurrent
// writer can add a vector, because the view has only one.

const vectorsFeature = "deletionVectors"

// usesVectors reports whether rows are retracted with deletion vectors. Otherwise their files are rewritten.
func (t *target) usesVectors() bool {
	return t.Retracts && !strings.EqualFold(t.Properties[vectorsProperty], "false")
}

// dropsVectors reports whether a log has the feature, and the view no longer asks for it.
func (t *target) dropsVectors(l *log) bool {
	return !t.usesVectors() && !strings.EqualFold(t.Properties[vectorsProperty], "true") &&
		slices.Contains(l.snap.Protocol().Features(), vectorsFeature)
}

func (x *fileIndex) hasVectors() bool {
	for _, f := range x.files {
		if f.live < f.rows {
			return true
		}
	}
	return false
}

// withoutVectors returns the protocol of a view without the feature, which it must have.
func withoutVectors(p *deltalake.Protocol) *deltalake.Protocol {
	others := func(features *[]string) *[]string {
		return new(slices.DeleteFunc(slices.Clone(*features), func(name string) bool { return name == vectorsFeature }))
	}
	out := *p
	out.ReaderFeatures, out.WriterFeatures = others(p.ReaderFeatures), others(p.WriterFeatures)
	if len(*out.ReaderFeatures) == 0 {
		out.MinReaderVersion, out.ReaderFeatures = 1, nil
	}
	return &out
}
