package driver

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

// A side says which half of the connector a client property is for.
type side int

const (
	anySide side = iota
	sourceSide
	sinkSide
)

// A property is one of Kafka's own dotted client settings.
type property struct {
	side   side
	opt    spec.Option                     // how its text is read
	apply  func(c *clientConfig, v string) // nil: accepted, read elsewhere or without a meaning here
	refuse string                          // not empty: why it cannot be set
}

// clientConfig gathers what the properties ask for.
type clientConfig struct {
	opts []kgo.Opt
}

func whole(min int64) spec.Option { return spec.Option{Type: spec.Integer, Min: min} }

func choice(c ...string) spec.Option { return spec.Option{Type: spec.Choice, Choices: c} }

func number(v string) int { n, _ := strconv.Atoi(v); return n }

func millis(v string) time.Duration { return time.Duration(number(v)) * time.Millisecond }

func withInt(f func(n int) kgo.Opt) func(c *clientConfig, v string) {
	return func(c *clientConfig, v string) { c.opts = append(c.opts, f(number(v))) }
}

func withTime(f func(d time.Duration) kgo.Opt) func(c *clientConfig, v string) {
	return func(c *clientConfig, v string) { c.opts = append(c.opts, f(millis(v))) }
}

// loginProperties take any text.
var loginProperties = []string{
	"sasl.username", "sasl.password", jaasConfig, loginHandler, clientHandler,
	"sasl.kerberos.service.name", "sasl.kerberos.keytab", "sasl.kerberos.principal",
	tokenEndpoint, "sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret", "sasl.oauthbearer.scope",
	"sasl.oauthbearer.extensions", "sasl.oauthbearer.token", "https.ca.location",
	"ssl.ca.location", "ssl.certificate.location", "ssl.key.location",
	"schema.registry.ssl.ca.location", "schema.registry.ssl.certificate.location", "schema.registry.ssl.key.location",
	"ssl.truststore.password", "ssl.keystore.password", "ssl.key.password",
	"schema.registry.ssl.truststore.password", "schema.registry.ssl.keystore.password", "schema.registry.ssl.key.password",
	issuerEndpoint, "bearer.auth.client.id", "bearer.auth.client.secret", "bearer.auth.scope",
	"bearer.auth.token", "bearer.auth.logical.cluster", "bearer.auth.identity.pool.id",
}

// aliases has the other names that Java's client and librdkafka have for a property.
var aliases = map[string]string{
	"sasl.mechanisms":         "sasl.mechanism",
	"compression.codec":       "compression.type",
	"ssl.truststore.location": "ssl.ca.location",
	"ssl.keystore.location":   "ssl.certificate.location",

	"sasl.oauthbearer.client.credentials.client.id":     "sasl.oauthbearer.client.id",
	"sasl.oauthbearer.client.credentials.client.secret": "sasl.oauthbearer.client.secret",
	"schema.registry.basic.auth.user.info":              registryLogin,
	"schema.registry.ssl.truststore.location":           "schema.registry.ssl.ca.location",
	"schema.registry.ssl.keystore.location":             "schema.registry.ssl.certificate.location",
}

// properties returns every client property that is known, by name.
func properties() map[string]property {
	text := spec.Option{Type: spec.Text}
	flag := spec.Option{Type: spec.Boolean}
	all := map[string]property{
		"bootstrap.servers": {opt: text},
		"client.id":         {opt: text, apply: func(c *clientConfig, v string) { c.opts = append(c.opts, kgo.ClientID(v)) }},
		"client.rack":       {side: sourceSide, opt: text, apply: func(c *clientConfig, v string) { c.opts = append(c.opts, kgo.Rack(v)) }},

		pastedFile: {opt: text, refuse: "it belongs to a connection"},

		"security.protocol":       {opt: choice("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")},
		"sasl.mechanism":          {opt: choice("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", oauthBearer, mskIAM, gssapi)},
		"sasl.oauthbearer.method": {opt: choice("oidc", "OIDC")},

		"sasl.login.connect.timeout.ms": {opt: whole(1)},
		"sasl.login.read.timeout.ms":    {opt: whole(1)},

		// Vendors print these. The client always works as the choices say, and it joins no consumer group.
		"client.dns.lookup":       {opt: choice("use_all_dns_ips")},
		"socket.keepalive.enable": {opt: choice("true")},
		"api.version.request":     {opt: choice("true")},
		"metadata.max.idle.ms":    {opt: whole(1)},
		"session.timeout.ms":      {opt: whole(1)},
		"heartbeat.interval.ms":   {opt: whole(1)},
		"max.poll.interval.ms":    {opt: whole(1)},

		"request.timeout.ms":                 {opt: whole(1), apply: withTime(func(d time.Duration) kgo.Opt { return kgo.RequestTimeoutOverhead(d) })},
		"connections.max.idle.ms":            {opt: whole(1), apply: withTime(func(d time.Duration) kgo.Opt { return kgo.ConnIdleTimeout(d) })},
		"socket.connection.setup.timeout.ms": {opt: whole(1), apply: withTime(func(d time.Duration) kgo.Opt { return kgo.DialTimeout(d) })},
		"metadata.max.age.ms":                {opt: whole(1), apply: withTime(func(d time.Duration) kgo.Opt { return kgo.MetadataMaxAge(d) })},
		"retry.backoff.ms":                   {opt: whole(1), apply: withTime(func(d time.Duration) kgo.Opt { return kgo.RetryBackoffFn(func(int) time.Duration { return d }) })},

		"schema.registry.url":           {opt: text},
		"basic.auth.user.info":          {opt: text},
		"basic.auth.credentials.source": {opt: choice("USER_INFO")},
		bearerSource:                    {opt: choice("STATIC_TOKEN", oauthBearer, inheritBearer)},
		useLatest:                       {side: sinkSide, opt: flag},
		"value.subject.name":            {side: sinkSide, opt: text},
		"auto.register.schemas":         {side: sinkSide, opt: flag},
		"value.subject.name.strategy":   {side: sinkSide, opt: choice(slices.Sorted(maps.Keys(subjects))...)},

		"group.id":                  {side: sourceSide, opt: text},
		"auto.offset.reset":         {side: sourceSide, opt: choice("none", "earliest", "latest")},
		"isolation.level":           {side: sourceSide, opt: choice("read_committed", "read_uncommitted")},
		"enable.auto.commit":        {side: sourceSide, opt: choice("false")},
		"max.poll.records":          {side: sourceSide, opt: whole(1)},
		"fetch.min.bytes":           {side: sourceSide, opt: whole(1), apply: withInt(func(n int) kgo.Opt { return kgo.FetchMinBytes(int32(n)) })},
		"fetch.max.bytes":           {side: sourceSide, opt: whole(1)},
		"max.partition.fetch.bytes": {side: sourceSide, opt: whole(1)},
		"fetch.max.wait.ms":         {side: sourceSide, opt: whole(10)},
		"check.crcs": {side: sourceSide, opt: flag, apply: func(c *clientConfig, v string) {
			if v == "false" {
				c.opts = append(c.opts, kgo.DisableFetchCRCValidation())
			}
		}},

		"acks":                                  {side: sinkSide, opt: choice("all", "-1", "1", "0")},
		"enable.idempotence":                    {side: sinkSide, opt: flag},
		"linger.ms":                             {side: sinkSide, opt: whole(0)},
		"batch.size":                            {side: sinkSide, opt: whole(1)}, // batches grow while brokers are busy, up to what the topic takes
		"max.request.size":                      {side: sinkSide, opt: whole(1024)},
		"buffer.memory":                         {side: sinkSide, opt: whole(1024)},
		"compression.type":                      {side: sinkSide, opt: choice("none", "gzip", "snappy", "lz4", "zstd")},
		"delivery.timeout.ms":                   {side: sinkSide, opt: whole(1)},
		"retries":                               {side: sinkSide, opt: whole(0)},
		"max.in.flight.requests.per.connection": {side: sinkSide, opt: whole(1)},
		"transaction.timeout.ms":                {side: sinkSide, opt: whole(1000)},
		"transactional.id":                      {side: sinkSide, opt: text, refuse: "each subtask owns a pool of them; set transactional_id_prefix"},
	}
	for _, name := range loginProperties {
		all[name] = property{opt: text}
	}
	for _, prefix := range []string{"ssl.", "schema.registry.ssl."} {
		all[prefix+"truststore.type"] = property{opt: choice("PEM", "JKS", "PKCS12")}
		all[prefix+"keystore.type"] = all[prefix+"truststore.type"]
		all[prefix+"protocol"] = property{opt: choice("TLS", "TLSv1.2", "TLSv1.3")}
		all[prefix+"enabled.protocols"] = property{opt: text}
		all[prefix+"endpoint.identification.algorithm"] = property{opt: choice("https", "none")}
	}
	for alias, name := range aliases {
		all[alias] = all[name]
	}
	return all
}

// checkProperty tells whether name is a client property (all dotted names are
// taken for one) and what is wrong with it. mine is the side of the operator.
func checkProperty(mine side, name, v string) (handled bool, err error) {
	all := properties()
	p, ok := all[name]
	if !ok {
		if !strings.Contains(name, ".") {
			return false, nil
		}
		if near := dataflow.Nearest(name, slices.Sorted(maps.Keys(all))); near != "" {
			return true, fmt.Errorf("unknown client property %q: did you mean %q?", name, near)
		}
		return true, fmt.Errorf("unknown client property %q: known are %s", name, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
	}
	if p.refuse != "" {
		return true, fmt.Errorf("client property %q cannot be set: %s", name, p.refuse)
	}
	if mine != anySide && p.side != anySide && p.side != mine {
		return true, fmt.Errorf("client property %q is for %s only", name, map[side]string{sourceSide: "sources", sinkSide: "sinks"}[p.side])
	}
	if err := p.opt.Check(v); err != nil {
		return true, fmt.Errorf("client property %q is %q: %w", name, v, err)
	}
	return true, nil
}

// metadataPause is the least time between two looks at the cluster: short, so
// that a new partition or leader is used soon.
const metadataPause = 250 * time.Millisecond

// backoff has the pauses between the tries of a request, in milliseconds 5, 10,
// 20 and so on to 2.5 s; retry.backoff.ms replaces it. It begins small because the
// first request of a transaction is often told to wait for the markers of the one
// before (CONCURRENT_TRANSACTIONS), which takes the broker a few milliseconds: with
// the client's own 250 ms, one epoch in ten came that much later.
var backoff = retry.Policy{First: 5 * time.Millisecond, Max: 2500 * time.Millisecond}

// clientOptions turns properties into client options common to both sides and
// those of the given side. Requests are counted and the client logs where env can.
func clientOptions(mine side, props map[string]string, env spi.Env) ([]kgo.Opt, error) {
	c := clientConfig{opts: []kgo.Opt{kgo.RetryBackoffFn(backoff.Pause)}}
	all := properties()
	for _, k := range slices.Sorted(maps.Keys(props)) {
		p := all[k]
		if p.apply != nil && (p.side == anySide || p.side == mine) {
			p.apply(&c, props[k])
		}
	}
	var seeds []string
	for s := range strings.SplitSeq(props["bootstrap.servers"], ",") {
		if s = strings.TrimSpace(s); s != "" {
			seeds = append(seeds, s)
		}
	}
	c.opts = append(c.opts, kgo.SeedBrokers(seeds...), kgo.DisableClientMetrics(), kgo.MetadataMinAge(metadataPause))
	if props["client.id"] == "" {
		c.opts = append(c.opts, kgo.ClientID("weir"))
	}
	if env.Log != nil {
		c.opts = append(c.opts, kgo.WithLogger(newClientLog(env.Log, clock.Wall())))
	}
	if env.Count != nil {
		c.opts = append(c.opts, kgo.WithHooks(requestCount{env.Count}))
	}
	protocol := props["security.protocol"]
	if strings.HasPrefix(protocol, "SASL") {
		mechanism, err := saslMechanism(props)
		if err != nil {
			return nil, err
		}
		c.opts = append(c.opts, kgo.SASL(mechanism))
	}
	if strings.HasSuffix(protocol, "SSL") {
		conf, err := tlsConfig(props, "ssl.")
		if err != nil {
			return nil, err
		}
		c.opts = append(c.opts, kgo.DialTLSConfig(conf))
	}
	return c.opts, nil
}
