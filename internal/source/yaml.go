package source

import (
	"errors"
	"fmt"
	"regexp"

	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// toJSON converts a document like kubectl. It rejects a key that stands twice, unless one comes from a
// merge key ("<<").
func toJSON(text []byte) ([]byte, error) {
	asJSON, err := yaml.YAMLToJSONStrict(text)
	if err != nil && yamlv3.Unmarshal(text, new(any)) == nil { // only version 3 tells the two cases apart
		return yaml.YAMLToJSON(text)
	}
	return asJSON, err
}

var (
	octal        = regexp.MustCompile(`^0+[1-7][0-7]+$`) // with another value than in decimal
	digits       = regexp.MustCompile(`^[0-9]+$`)
	numberFields = regexp.MustCompile(`^(requests|burst|weight|minimum)$`)
)

// checkNumbers reports numbers of a policy that YAML reads differently than people do.
func checkNumbers(n *yamlv3.Node, inLimits bool) (err error) {
	for i, value := range n.Content {
		field := ""
		if n.Kind == yamlv3.MappingNode && i%2 == 1 {
			field = n.Content[i-1].Value
		}
		switch {
		case field == "from": // it has expressions, which are texts
		case !inLimits || !numberFields.MatchString(field):
			err = errors.Join(err, checkNumbers(value, inLimits || field == "limits"))
		case value.Tag == "!!str" && digits.MatchString(value.Value):
			return fmt.Errorf("%s: %q is a text: remove the quotes", field, value.Value)
		case octal.MatchString(value.Value):
			return fmt.Errorf("%s: YAML reads %s as an octal number: remove the leading zero", field, value.Value)
		}
	}
	return err
}
