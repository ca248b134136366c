package flow

import (
	"regexp"

	"github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/mqtt"
	"github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/stream"
)

var (
	userSetting     = Setting{Name: "user", Type: Text, Doc: "a user's name"}
	passwordSetting = Setting{Name: "password", Type: Text, Secret: true, Doc: "the user's password, \"${secret:NAME}\""}
	quotaSetting    = Setting{Name: "quota", Type: Text, Doc: "how much may wait in the lake while the server takes nothing, such as 500MB; 1GB by default. Then the flow waits"}
)

// waits sets how much may wait in the lake.
func (s *Settings) waits(to stream.Sink) stream.Sink {
	if s.Has("quota") {
		to.Options["quota"] = s.Text("quota")
	}
	return to
}

// redisSource reads a stream.
var redisSource = Source{
	Name: "redis", Doc: "entries of a stream of Redis or Valkey", Timed: true, Ticks: true, Refuses: true,
	Once: true, Why: "checkpoints hold the id of the last entry",
	Settings: []Setting{
		{Name: "url", Type: Text, Required: true, Doc: "the server, such as redis://127.0.0.1:6379/0; rediss:// for TLS"},
		{Name: "stream", Type: Text, Required: true, Doc: "the stream's key"},
		{Name: "field", Type: Text, Doc: "the field of an entry that has the record as JSON; without it the entry's fields are the record's"},
		{Name: "start", Type: Choice, Choices: []string{"beginning", "end"}, Doc: "where a new flow begins to read; beginning by default"},
		userSetting, passwordSetting,
	},
	Open: func(s *Settings) stream.Source[[]byte] {
		var o []redis.Option
		if s.Has("field") {
			o = append(o, redis.Field(s.Text("field")))
		}
		if s.Text("start") == "end" {
			o = append(o, redis.FromEnd())
		}
		if s.Has("password") {
			o = append(o, redis.Login(s.Text("user"), s.Text("password")))
		}
		return redis.Stream(s.Text("url"), s.Text("stream"), stream.Raw(), o...)
	},
}

// redisSink writes to a stream, or to keys.
var redisSink = Sink{
	Name: "redis", Doc: "a stream of Redis or Valkey, or a key for each row", upsertBy: "key", Refuses: true, Sends: true,
	Once: true, Why: "a batch of a stream is known by a mark beside it, and the row of a key is the same however often it is written",
	Settings: []Setting{
		{Name: "url", Type: Text, Required: true, Doc: "the server, such as redis://127.0.0.1:6379/0; rediss:// for TLS"},
		{Name: "stream", Type: Text, Doc: "the key of a stream, whose entries have the columns as fields"},
		{Name: "max_len", Type: Whole, Doc: "about how many entries the stream keeps; all by default"},
		{Name: "key", Type: Text, Doc: "the key of a row, such as price:{sku}, where {sku} is the value of that column. The newest row counts"},
		{Name: "type", Type: Choice, Choices: []string{"hash", "string"}, Doc: "what a key holds: a hash of the columns, or the row as JSON. hash by default"},
		{Name: "expire", Type: Span, Doc: "how long a key stays behind its newest row; for ever by default"},
		userSetting, passwordSetting, quotaSetting,
	},
	Open: func(s *Settings) stream.Sink {
		var o []redis.Option
		switch {
		case s.Has("stream") == s.Has("key"):
			s.Fault("key", "rows go to one place: stream: NAME, or key: price:{sku}")
			return stream.Sink{Kind: redis.Kind}
		case s.Has("stream"):
			for _, of := range []string{"type", "expire"} {
				if s.Has(of) {
					s.Fault(of, "%s is for rows that have a key each: leave it out", of)
				}
			}
			o = append(o, redis.InStream(s.Text("stream")))
		case s.Text("type") == "string":
			o = append(o, redis.String(s.Text("key")))
		default:
			o = append(o, redis.Hash(s.Text("key")))
		}
		s.names("key")
		if s.Has("max_len") {
			if o = append(o, redis.MaxLen(int64(s.Whole("max_len", 0)))); s.Whole("max_len", 1) < 1 || !s.Has("stream") {
				s.Fault("max_len", "max_len is the length of a stream, at least 1")
			}
		}
		if s.Has("expire") {
			o = append(o, redis.Expire(s.Span("expire", 0).String()))
		}
		if s.Has("password") {
			o = append(o, redis.Login(s.Text("user"), s.Text("password")))
		}
		return s.waits(redis.To(s.Text("url"), o...))
	},
}

var inBraces = regexp.MustCompile(`\{([^{}]+)\}`)

// names refuses a column in the form {column} that rows do not have.
func (s *Settings) names(setting string) {
	for _, m := range inBraces.FindAllStringSubmatch(s.Text(setting), -1) {
		s.column(setting, m[1])
	}
}

// mqttSource reads what is published.
var mqttSource = Source{
	Name: "mqtt", Doc: "messages of an MQTT broker", Timed: true, Ticks: true, Refuses: true,
	Once: true, Why: "a message is acknowledged once it is in a checkpoint, and redelivered messages are recognized",
	Settings: []Setting{
		{Name: "url", Type: Text, Required: true, Doc: "the broker, such as mqtt://127.0.0.1:1883; mqtts:// for TLS"},
		{Name: "topics", Type: List, Required: true, Doc: "one or several, such as plant/+/temperature"},
		{Name: "format", Type: Choice, Choices: []string{"json", "text"}, Doc: "what is published, and the field value has. json by default"},
		{Name: "client", Type: Text, Doc: "the name by which the broker knows the session; that of the flow and the source by default"},
		userSetting, passwordSetting,
	},
	Open: func(s *Settings) stream.Source[[]byte] {
		var o []mqtt.Option
		if s.Text("format") == "text" {
			o = append(o, mqtt.Text())
		}
		if s.Has("client") {
			o = append(o, mqtt.Client(s.Text("client")))
		}
		if s.Has("user") {
			o = append(o, mqtt.Login(s.Text("user"), s.Text("password")))
		}
		return mqtt.Subscribe(s.Text("url"), s.List("topics"), stream.Raw(), o...)
	},
}

// mqttSink publishes rows.
var mqttSink = Sink{
	Name: "mqtt", Doc: "a topic of an MQTT broker, one JSON object per row", Refuses: true, Sends: true,
	Why: "a message that the broker did not acknowledge is published again",
	Settings: []Setting{
		{Name: "url", Type: Text, Required: true, Doc: "the broker, such as mqtt://127.0.0.1:1883; mqtts:// for TLS"},
		{Name: "topic", Type: Text, Required: true, Doc: "the topic; {column} in it stands for the value of that column"},
		{Name: "retain", Type: Switch, Doc: "let the broker keep the newest row of a topic for those that subscribe later"},
		userSetting, passwordSetting, quotaSetting,
	},
	Open: func(s *Settings) stream.Sink {
		var o []mqtt.Option
		s.names("topic")
		if s.Switch("retain") {
			o = append(o, mqtt.Retain())
		}
		if s.Has("user") {
			o = append(o, mqtt.Login(s.Text("user"), s.Text("password")))
		}
		return s.waits(mqtt.To(s.Text("url"), s.Text("topic"), o...))
	},
}

// searchSink puts rows into an index.
var searchSink = Sink{
	Name: "opensearch", Doc: "an index of OpenSearch or Elasticsearch", upsertBy: "id", Refuses: true, Sends: true,
	Once: true, Why: "a document has the same id however often it is sent",
	Settings: []Setting{
		{Name: "url", Type: Text, Required: true, Doc: "the server, such as https://search.example.com:9200"},
		{Name: "index", Type: Text, Required: true, Doc: "the index"},
		{Name: "id", Type: Text, Doc: "the column whose value is a document's id: a row replaces the one before. Without it each row is a document of its own"},
		{Name: "newest_by", Type: Text, Doc: "a column of whole numbers or times that grows when a row changes: an older row does not replace a newer one"},
		headersSetting,
		{Name: "bearer", Type: Text, Secret: true, Doc: "a token, \"${secret:NAME}\""},
		userSetting, passwordSetting, quotaSetting,
	},
	Open: func(s *Settings) stream.Sink {
		o := s.login()
		if s.Has("id") {
			s.Column("id")
			o = append(o, http.ID(s.Text("id")))
		}
		if s.Has("newest_by") {
			if s.Column("newest_by"); !s.Has("id") {
				s.Fault("newest_by", "newest_by compares rows that have the same id: name the column, id: sku")
			}
			o = append(o, http.NewestBy(s.Text("newest_by")))
		}
		return s.waits(http.Bulk(s.Text("url"), s.Text("index"), o...))
	},
}
