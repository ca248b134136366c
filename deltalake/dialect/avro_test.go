package dialect_test

// The examples of from_avro and to_avro need their codec. Its package has their tests.
import _ "github.com/weirstream/weir/formats/avro"
