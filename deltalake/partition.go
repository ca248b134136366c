package deltalake

import (
	"fmt"
	"strings"
)

// partitionValue returns what an action says of a partition column, and false where it
// says nothing. Some writers spell the column in another letter case than the schema.
func (s *FileSpec) partitionValue(values map[string]*string, f *Field) (*string, bool) {
	name, _ := f.Physical(s.mapped)
	if text, ok := values[name]; ok {
		return text, true
	}
	for k, text := range values {
		if strings.EqualFold(k, name) {
			return text, true
		}
	}
	return nil, false
}

// partitionOf identifies the partition that values mean, however their writer spelled
// them and the columns. partitionKey costs less, but may take one partition for several.
func (s *FileSpec) partitionOf(values map[string]*string) string {
	plain := make(map[string]*string, len(s.partition))
	for i := range s.partition {
		f := &s.partition[i]
		text, _ := s.partitionValue(values, f)
		if v := NewVector(f.Type); f.Type.Kind != KindString && ParsePartitionValue(v, text) == nil {
			text = FormatPartitionValue(v, 0)
		}
		plain[f.Name] = text
	}
	return partitionKey(plain)
}

// PartitionKey tells the partitions of a table apart: files of the same partition
// values have the same key.
func (a *AddFile) PartitionKey() string { return partitionKey(a.PartitionValues) }

// only returns a spec with the needed columns alone, and those of them that rows have.
func (s *FileSpec) only(needed []bool, has func(column string) bool) (part *FileSpec, from *Schema) {
	part, from = &FileSpec{schema: &Schema{}}, &Schema{}
	for i, f := range s.schema.Fields {
		if !needed[i] {
			continue
		}
		part.schema.Fields = append(part.schema.Fields, f)
		if has(f.Name) {
			from.Fields = append(from.Fields, f)
		}
	}
	return part, from
}

// MissingPartitions makes the partition columns that rows lack, before there is a file
// for them: who writes files apart needs them to find the file of a row. has tells which
// columns rows have. The function that is returned takes batches of the columns from,
// which are some of these, and returns the missing columns in partition order: computed,
// with their default, else null. It is nil where rows lack none.
func (s *FileSpec) MissingPartitions(has func(column string) bool) (from *Schema, compute func(*Batch) (*Batch, error), err error) {
	missing := &Schema{}
	needed := make([]bool, len(s.schema.Fields))
	for _, f := range s.partition {
		if has(f.Name) {
			continue
		}
		missing.Fields = append(missing.Fields, f)
		if err := s.need(s.schema.Index(f.Name), has, needed); err != nil {
			return nil, nil, err
		}
	}
	if len(missing.Fields) == 0 {
		return nil, nil, nil
	}
	part, from := s.only(needed, has)
	return from, func(b *Batch) (*Batch, error) {
		all := b.Project(part.schema)
		if err := part.complete(all, nil); err != nil {
			return nil, err
		}
		return all.Project(missing), nil
	}, nil
}

// need notes column i of the table and what it is made of where rows lack it.
func (s *FileSpec) need(i int, has func(column string) bool, needed []bool) error {
	f := &s.schema.Fields[i]
	if needed[i] {
		return nil
	}
	needed[i] = true
	switch _, generated := f.Metadata["delta.generationExpression"]; {
	case has(f.Name):
		return nil
	case isIdentity(f):
		return fmt.Errorf("deltalake: partition values cannot be made of identity column %q, whose values are given when a file is written", f.Name)
	case !generated:
		return nil
	}
	e, err := s.generation(i)
	if err != nil {
		return err
	}
	read := map[string]bool{}
	e.Columns(read)
	for name := range read {
		if err := s.need(s.schema.Index(name), has, needed); err != nil {
			return err
		}
	}
	return nil
}

// hiveFolder returns the folders of a file's partition, with a slash after each.
func (s *Snapshot) hiveFolder(a *AddFile) (folder string) {
	for i := range s.spec.partition {
		name, _ := s.spec.partition[i].Physical(s.spec.mapped)
		value, _ := s.spec.partitionValue(a.PartitionValues, &s.spec.partition[i])
		folder += partitionFolder(name, value) + "/"
	}
	return folder
}
