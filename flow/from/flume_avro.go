package from

import (
	"fmt"
	"math"
	"net"
	"strings"
)

// listener translates an avro or an http source.
func (x *part) listener() string {
	text := "flume: {" + x.door("bind", fmt.Sprint(x.port()))
	if x.kind == "http" {
		text += ", protocol: http"
		x.only("handler", "org.apache.flume.source.http.JSONHandler", "only the JSONHandler can be translated")
		for _, prefix := range []string{"QueuedThreadPool.", "HttpConfiguration.", "ServerConnector."} {
			for name := range x.below(prefix) {
				x.f.note(x.lineOf(prefix+name), "%s%s has no effect: it tunes Jetty", prefix, name)
			}
		}
	} else {
		x.required("bind")
		text += x.compression()
		x.idle("connections need no thread pool", "threads")
		x.idle("it belongs to ipFilter", "ipFilterRules")
		if x.is("ipFilter") {
			x.fault("ipFilter", "filter rules cannot be translated: import without them, and list the allowed networks under from in the flow")
		}
	}
	for _, name := range []string{"ssl", "enableSSL"} {
		if x.is(name) {
			x.fault(name, "Java keystores are not supported: import without %s, and give the flow's source a certificate and a key as PEM files", name)
		}
	}
	x.idle("it belongs to ssl", "keystore", "keystore-password", "keystorePassword", "keystore-type", "exclude-protocols", "excludeProtocols",
		"include-protocols", "exclude-cipher-suites", "include-cipher-suites")
	return text + ", metadata: {" + receivedColumn + ": headers}}"
}

func (x *part) port() int64 {
	x.required("port")
	return x.integer("port", 1, 1, math.MaxUint16)
}

func (x *part) compression() string {
	if strings.EqualFold(x.text("compression-type", ""), "deflate") {
		return ", compression: deflate"
	}
	x.only("compression-type", "none", "only none and deflate")
	return ""
}

func (x *part) avroSink(e *events, needs map[string]string) string {
	address := net.JoinHostPort(x.required("hostname"), fmt.Sprint(x.port()))
	text := "flume: {address: " + quoted(address) + ", " + x.wholeEvents(e, needs) + x.compression()
	if n := x.integer("batch-size", 0, 1, 100_000); n > 0 {
		text += fmt.Sprint(", batch: ", n)
	}
	if n := x.integer("request-timeout", 0, 0, math.MaxInt32); n >= 1000 { // Flume ignores less
		text += fmt.Sprintf(", timeout: %dms", n)
	}
	if x.is("ssl") {
		text += ", tls: true"
		for _, name := range []string{"truststore", "trust-all-certs", "include-protocols", "exclude-protocols", "include-cipher-suites", "exclude-cipher-suites"} {
			if !strings.EqualFold(x.text(name, "false"), "false") {
				x.fault(name, "the sink uses TLS 1.2 or later and always verifies the receiver: import without this setting, and name a PEM file as ca_file in the flow")
			}
		}
	}
	x.only("client.type", "default", "use a sink group for several receivers")
	x.idle("it belongs to ssl", "truststore", "truststore-password", "truststore-type", "trust-all-certs")
	x.idle("request-timeout also applies to connecting", "connect-timeout")
	x.idle("the sink keeps one connection until it fails", "reset-connection-interval", "maxIoWorkers")
	x.idle("the level is always 6", "compression-level")
	return text + "}"
}
