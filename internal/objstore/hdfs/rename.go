package hdfs

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/colinmarc/hdfs/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/weirstream/weir/internal/objstore"
)

// The library's Rename always overwrites, and it exports no way to send another request. This file therefore reaches
// its private connection by reflection. TestLibraryStillAllowsRename fails if an upgrade moves it.

type namenode interface {
	Execute(method string, request, response proto.Message) error
}

func namenodeOf(c *hdfs.Client) namenode {
	field := reflect.ValueOf(c).Elem().FieldByName("namenode")
	return reflect.NewAt(field.Type().Elem(), field.UnsafePointer()).Interface().(namenode)
}

func renameMessages(from, to string, overwrite bool) (request, response proto.Message, err error) {
	requestType, err := protoregistry.GlobalTypes.FindMessageByName("hadoop.hdfs.Rename2RequestProto")
	if err != nil {
		return nil, nil, err
	}
	responseType, err := protoregistry.GlobalTypes.FindMessageByName("hadoop.hdfs.Rename2ResponseProto")
	if err != nil {
		return nil, nil, err
	}
	m := requestType.New()
	for name, value := range map[protoreflect.Name]any{"src": from, "dst": to, "overwriteDest": overwrite} {
		m.Set(m.Descriptor().Fields().ByName(name), protoreflect.ValueOf(value))
	}
	return m.Interface(), responseType.New().Interface(), nil
}

// rename is atomic. Without overwrite, the NameNode refuses an existing destination.
func (c *connection) rename(from, to string, overwrite bool) error {
	request, response, err := renameMessages(from, to, overwrite)
	if err != nil {
		return err
	}
	err = c.classify(namenodeOf(c.Client).Execute("rename2", request, response))
	if errors.Is(err, objstore.ErrRetry) { // a NameNode that loses its role may fail after it has logged the rename
		return fmt.Errorf("%w: %w", objstore.ErrAmbiguous, err)
	}
	return err
}
