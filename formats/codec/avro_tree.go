package codec

// An AvroType is a parsed Avro schema, for decoders that have no Go type. A recursive record refers to itself.
type AvroType struct {
	Kind       string         // "null", "int", ..., "record", "fixed", "enum", "array", "map", "union"
	Name       string         // of a record, fixed or enum, with its namespace
	Attributes map[string]any // as the schema has them, such as logicalType; numbers are json.Numbers
	Size       int            // of a fixed
	Symbols    []string       // of an enum
	Names      []string       // of the fields of a record
	Children   []*AvroType    // the types of those fields, the branches of a union, or the one type of items or values
}

// Int returns an attribute that is an integer, or 0.
func (t *AvroType) Int(name string) int { return intAttr(t.Attributes, name, 0) }

// FieldAttributes returns those of a record's field, such as its default.
func (t *AvroType) FieldAttributes(i int) (attributes map[string]any) {
	if fields, _ := t.Attributes["fields"].([]any); i < len(fields) {
		attributes, _ = fields[i].(map[string]any)
	}
	return attributes
}

// AvroAliases returns the former names in the attributes of a type or a field.
func AvroAliases(attributes map[string]any) (names []string) {
	all, _ := attributes["aliases"].([]any)
	for _, alias := range all {
		if name, ok := alias.(string); ok {
			names = append(names, name)
		}
	}
	return names
}

// ParseAvro reads an Avro schema, which may refer to types of the others.
func ParseAvro(text string, others ...string) (*AvroType, error) {
	t, err := parseSchema(text, others...)
	if err != nil {
		return nil, err
	}
	return t.export(map[*wireType]*AvroType{}), nil
}

func (t *wireType) export(done map[*wireType]*AvroType) *AvroType {
	if done[t] != nil {
		return done[t]
	}
	out := &AvroType{Kind: t.kind, Name: t.full, Attributes: t.attrs, Size: t.size, Symbols: t.symbols}
	done[t] = out
	for _, f := range t.fields {
		out.Names, out.Children = append(out.Names, f.name), append(out.Children, f.typ.export(done))
	}
	for _, branch := range t.union {
		out.Children = append(out.Children, branch.export(done))
	}
	if t.items != nil {
		out.Children = append(out.Children, t.items.export(done))
	}
	return out
}
