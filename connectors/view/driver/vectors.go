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

// isInline reports whether a file's deletion vector is in the log, as earlier releases wrote small ones. Trino refuses
// such a table, so compaction stores the vector in a file, and leaves the rows where they are.
func isInline(a *deltalake.AddFile) bool {
	return a.DeletionVector != nil && a.DeletionVector.StorageType == "i"
}

// hasOutdatedVectors reports whether compaction has deletion vectors to remove or to move.
func (t *target) hasOutdatedVectors(l *log) bool {
	if l.files != nil { // which is cheaper to walk than the snapshot
		return len(l.files.inlineVectors()) > 0 || t.dropsVectors(l)
	}
	return slices.ContainsFunc(l.snap.Files(), isInline) || t.dropsVectors(l)
}

func (x *fileIndex) inlineVectors() (files []*dataFile) {
	for _, f := range x.files {
		if isInline(f.add) {
			files = append(files, f)
		}
	}
	return files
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
