package from

import "strings"

// mqttBroker returns the options that connect to the broker of a processor.
func (n *nifi) mqttBroker(p *processor) string {
	scheme, host, _ := strings.Cut(p.need("Broker URI"), "://")
	scheme = map[string]string{"tcp": "mqtt", "ssl": "mqtts"}[scheme]
	if scheme == "" || strings.Contains(host, ",") {
		p.fault("Broker URI", "want one broker, such as tcp://host:1883 or ssl://host:8883")
	}
	if at := strings.LastIndex(host, "@"); at >= 0 {
		host = host[at+1:]
		p.fault("Broker URI", "it has a login: give the connector user, and password as a secret")
	}
	n.note(p.at, "%s: a flow needs a broker with MQTT 5, and chooses the client ID, the session and the quality of service itself", p.name)
	return "url: " + quoted(scheme+"://"+host) + n.login(p, "Username")
}

// consumeMQTT translates ConsumeMQTT without a record reader.
func (n *nifi) consumeMQTT(p *processor, w *way) string {
	w.add(`select: {line: "cast(value as string)", _topic: "cast(topic as string)"}`)
	w.text, w.bodies, w.widened, w.attributes["mqtt.topic"] = "line", true, true, "_topic"
	return "mqtt: {" + n.mqttBroker(p) + ", topics: [" + quoted(p.need("Topic Filter")) + "], format: text}"
}

// publishMQTT translates PublishMQTT without a record reader.
func (n *nifi) publishMQTT(p *processor, w *way) string {
	w.needObject(p)
	if w.text != "" && w.object == nil {
		p.fault("", "the mqtt sink publishes only JSON objects, and this content can be any text: select its fields in a step")
	}
	w.toRows(p, false)
	topic := p.required(w, "Topic")
	if strings.ContainsAny(topic, "{}") {
		p.fault("Topic", "in a flow, braces in a topic name a column")
	}
	return "mqtt: {" + n.mqttBroker(p) + ", topic: " + quoted(topic) + ", retain: " + quoted(p.fixed(w, "false", "Retain Message")) + "}"
}
