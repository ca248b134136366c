package protofile

import (
	"context"
	"fmt"
	"maps"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Message compiles a .proto file and returns the message at index: its position in the file, followed by the
// positions of nested messages. imports has the text of other files, by the names that the file imports.
func Message(text string, imports map[string]string, index []int) (protoreflect.MessageDescriptor, error) {
	const name = "schema.proto"
	files := map[string]string{name: text}
	maps.Copy(files, imports)
	sources := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}
	compiled, err := compiler.Compile(context.Background(), name)
	if err != nil {
		return nil, fmt.Errorf("codec: the definition of the messages cannot be read: %w", err)
	}
	var m protoreflect.MessageDescriptor
	all := compiled[0].Messages()
	for _, i := range index {
		if i < 0 || i >= all.Len() {
			return nil, fmt.Errorf("codec: the definition has no message %v", index)
		}
		m = all.Get(i)
		all = m.Messages()
	}
	return m, nil
}
