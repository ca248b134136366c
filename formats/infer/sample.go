package infer

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// MaxSampleFields limits the top-level fields of a Sample, and likewise the nested ones.
const MaxSampleFields = 1000

// A Sample proposes the fields of some JSON objects. Its zero value is ready.
type Sample struct {
	Flat bool // objects and arrays are variants

	grower  grower
	schemas schemaCache
	fields  []*sampled
	byName  map[string]*sampled
	objects int
}

type sampled struct {
	name   string
	node   *node
	values int // objects in which it is not null
	last   int // the last of these
}

// Add adds an object. types is as record.Envelope.Types, and may be nil.
func (s *Sample) Add(object, types []byte) error {
	if err := jsoncodec.EachMember(object, func(string, []byte) {}); err != nil {
		return err
	}
	schema, err := s.schemas.get(types)
	if err != nil {
		return err
	}
	if s.byName == nil {
		s.byName, s.grower = map[string]*sampled{}, grower{room: MaxSampleFields, proposes: true}
	}
	s.objects++
	depth := 0
	if s.Flat {
		depth = maxDepth
	}
	_ = jsoncodec.EachMember(object, func(name string, value []byte) {
		f := s.field(name)
		if f == nil {
			err = fmt.Errorf("the records have more than %d different fields", MaxSampleFields)
			return
		}
		declared, _ := schema.member(name)
		if f.node != nil && f.node.leaf != nil && declared != nil && declared.leaf != nil && column.Widens(f.node.leaf, declared.leaf) {
			f.node = declared
		}
		f.node = s.grower.declare(f.node, declared)
		if declared == nil || !s.Flat {
			f.node = s.grower.observe(f.node, value, depth)
		}
		if value[0] != 'n' && f.last != s.objects {
			f.values, f.last = f.values+1, s.objects
		}
	})
	return err
}

func (s *Sample) field(name string) *sampled {
	key := fold(name) // as flows compare names
	if s.byName[key] == nil && len(s.fields) < MaxSampleFields {
		s.byName[key] = &sampled{name: name}
		s.fields = append(s.fields, s.byName[key])
	}
	return s.byName[key]
}

// Fields returns the fields in the order of their first appearance. One that was ever missing or null is Nullable.
func (s *Sample) Fields() (fields []column.Field) {
	for _, f := range s.fields {
		t := column.VariantType()
		if f.node != nil {
			t = f.node.columnType()
		}
		fields = append(fields, column.Field{Name: f.name, Type: t, Nullable: f.values < s.objects})
	}
	return fields
}
