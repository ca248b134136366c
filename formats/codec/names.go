package codec

// FieldName returns the name that schemas give a Go field without a tag.
func FieldName(goName string) string { return snake(goName) }
