package from

// textStep is step for the processors of attributes, text and JSON.
func (n *nifi) textStep(p *processor, w *way) map[string]string {
	switch p.kind {
	case "RouteOnAttribute":
		return n.route(p, w)
	case "RouteOnContent":
		return n.routeContent(p, w)
	case "ExtractText":
		return n.extract(p, w)
	case "EvaluateJsonPath":
		n.evaluate(p, w)
	case "UpdateAttribute":
		n.update(p, w)
	case "AttributesToJSON":
		n.attributesToJSON(p, w)
	case "SplitJson":
		n.split(p, w)
	case "ReplaceText":
		n.replace(p, w)
	case "JoltTransformJSON":
		n.jolt(p, w)
	case "FlattenJson":
		n.flatten(p, w)
	case "AttributesToCSV":
		n.attributesToCSV(p, w)
	case "RouteText":
		return n.routeText(p, w)
	default:
		return n.recordStep(p, w)
	}
	return nil
}
