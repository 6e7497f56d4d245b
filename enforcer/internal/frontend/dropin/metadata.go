package dropin

import (
	"maps"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/types/known/structpb"
)

type fields = map[string]*structpb.Value

// metadata returns the dynamic metadata of an answer: the call itself, and the metadata of the rules that
// admit it. Proxies use the latter to choose a backend that has quota left.
func (c *decision) metadata(in *rlsv3.RateLimitRequest, statuses []*rlsv3.RateLimitResponse_DescriptorStatus) *structpb.Struct {
	var descriptors []*structpb.Value
	for _, d := range in.GetDescriptors() {
		descriptors = append(descriptors, describeDescriptor(d))
	}
	out := fields{"domain": structpb.NewStringValue(in.GetDomain()), "descriptors": listOf(descriptors)}
	if hits := in.GetHitsAddend(); hits != 0 {
		out["hitsAddend"] = structpb.NewNumberValue(float64(hits))
	}
	var admitting fields
	for i := range c.counted {
		if m := c.rules[i].metadata; m != nil && statuses[i].GetCode() == rlsv3.RateLimitResponse_OK {
			admitting = merged(admitting, m.GetFields())
		}
	}
	if admitting != nil {
		out["metadata"] = objectOf(admitting)
	}
	return &structpb.Struct{Fields: out}
}

func describeDescriptor(d *ratelimitv3.RateLimitDescriptor) *structpb.Value {
	var entries []*structpb.Value
	for _, e := range d.GetEntries() {
		entries = append(entries, structpb.NewStringValue(e.GetKey()+"="+e.GetValue()))
	}
	out := fields{"entries": listOf(entries)}
	if own := d.GetLimit(); own != nil {
		out["limit"] = structpb.NewStringValue(own.String())
	}
	if hits := d.GetHitsAddend(); hits != nil {
		out["hitsAddend"] = structpb.NewNumberValue(float64(hits.GetValue()))
	}
	return objectOf(out)
}

// merged returns the fields of two objects, and changes neither. It merges nested objects too. For other
// values, the first object has priority.
func merged(first, second fields) fields {
	out := fields{}
	maps.Copy(out, second)
	for name, value := range first {
		if a, b := value.GetStructValue(), second[name].GetStructValue(); a != nil && b != nil {
			value = objectOf(merged(a.GetFields(), b.GetFields()))
		}
		out[name] = value
	}
	return out
}

func objectOf(f fields) *structpb.Value { return structpb.NewStructValue(&structpb.Struct{Fields: f}) }

func listOf(values []*structpb.Value) *structpb.Value {
	return structpb.NewListValue(&structpb.ListValue{Values: values})
}
