package deltalake

import (
	"fmt"
	"slices"
	"strings"
)

// readerFeatures are the table features that change how a table is read and
// that this package implements.
func readerFeature(name string) bool {
	switch name {
	case "columnMapping", "deletionVectors", "timestampNtz", "v2Checkpoint", "vacuumProtocolCheck",
		"typeWidening", "typeWidening-preview", "variantType", "variantType-preview":
		return true
	}
	return false
}

// checkRead refuses tables that cannot be read right.
func (p *Protocol) checkRead() error {
	return checkFeatures("reader", "read", p.MinReaderVersion, 3, p.ReaderFeatures, readerFeature)
}

// checkFeatures refuses what this package lacks of a reader's or a writer's side; the
// newest version of a side names its features.
func checkFeatures(side, op string, version, newest int, features *[]string, known func(string) bool) error {
	if version < 1 || version > newest {
		return &UnsupportedError{Op: op, Feature: fmt.Sprintf("%s version %d", side, version)}
	}
	if version < newest {
		return nil
	}
	if features == nil {
		return fmt.Errorf("deltalake: the protocol has %[1]s version %[2]d but no %[1]sFeatures; the log is damaged", side, version)
	}
	var bad []string
	for _, f := range *features {
		if !known(f) {
			bad = append(bad, side+" feature "+f)
		}
	}
	if bad != nil {
		return &UnsupportedError{Op: op, Feature: strings.Join(bad, ", ")}
	}
	return nil
}

// hasWriter tells whether a writer feature is in force, by name or by the writer
// version that implies it.
func (p *Protocol) hasWriter(name string) bool {
	if p.WriterFeatures != nil {
		return slices.Contains(*p.WriterFeatures, name)
	}
	switch name {
	case "appendOnly", "invariants":
		return p.MinWriterVersion >= 2
	case "checkConstraints":
		return p.MinWriterVersion >= 3
	case "changeDataFeed", "generatedColumns":
		return p.MinWriterVersion >= 4
	case "columnMapping":
		return p.MinWriterVersion >= 5
	case "identityColumns":
		return p.MinWriterVersion >= 6
	}
	return false
}

// legacyFeatures are those that a writer version below 7 may imply.
var legacyFeatures = []string{"appendOnly", "invariants", "checkConstraints", "changeDataFeed", "generatedColumns", "columnMapping", "identityColumns"}

// Features returns the table features that the protocol names or implies, in order.
func (p *Protocol) Features() []string {
	all := legacyFeatures
	if p.WriterFeatures != nil {
		all = *p.WriterFeatures
	}
	return slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(name string) bool { return !p.hasWriter(name) })
}

// writerFeature tells whether this package keeps the promises of a writer
// feature. Some are only refused once the table makes use of them.
func writerFeature(name string) bool {
	switch name {
	case "appendOnly", "invariants", "columnMapping", "deletionVectors", "timestampNtz", "v2Checkpoint", "vacuumProtocolCheck",
		"domainMetadata", "changeDataFeed", "checkConstraints", "generatedColumns", "identityColumns",
		"inCommitTimestamp", "allowColumnDefaults", "typeWidening", "typeWidening-preview", "rowTracking", "clustering",
		"variantType", "variantType-preview", ViewFeature:
		return true
	}
	return false
}

// checkWrite refuses a table that an operation cannot write, before it writes
// anything.
func (s *Snapshot) checkWrite() error {
	if err := s.protocol.checkWrite(); err != nil {
		return err
	}
	if err := s.table.guardView(s.protocol, s.metadata); err != nil {
		return err
	}
	if err := s.protocol.checkRowTracking(s.metadata); err != nil {
		return err
	}
	_, _, err := s.clustering()
	return err
}

// checkRemoval refuses an operation that takes rows away from a table that only
// grows.
func (s *Snapshot) checkRemoval(op string) error {
	return appendOnly(s.protocol, s.metadata, op)
}

func appendOnly(p *Protocol, m *Metadata, op string) error {
	if strings.EqualFold(m.Configuration["delta.appendOnly"], "true") && p.hasWriter("appendOnly") {
		return &refusal{fmt.Errorf("deltalake: the table is append-only (delta.appendOnly); %s would remove rows", op)}
	}
	return nil
}

// refusal is an error after which it is certain that nothing was committed.
type refusal struct{ error }

// Unwrap returns the reason.
func (e *refusal) Unwrap() error { return e.error }

// checkWrite refuses tables that cannot be written without breaking a promise.
func (p *Protocol) checkWrite() error {
	return checkFeatures("writer", "written", p.MinWriterVersion, 7, p.WriterFeatures, writerFeature)
}
