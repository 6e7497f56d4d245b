// Package schema validates an object against a CustomResourceDefinition. It uses the code of
// the Kubernetes API server. So a machine without an API server rejects the same files, with
// the same messages.
package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"
)

// Schema is one version of a CustomResourceDefinition. It is safe for concurrent use. Make one
// with New.
type Schema struct {
	APIVersion, Kind string

	structural *structural.Structural
	values     validation.SchemaValidator
	rules      *cel.Validator
}

// New reads a CustomResourceDefinition in YAML and uses its storage version.
func New(crd []byte) (*Schema, error) {
	var def apiextensionsv1.CustomResourceDefinition
	if err := yaml.UnmarshalStrict(crd, &def); err != nil {
		return nil, fmt.Errorf("CustomResourceDefinition: %w", err)
	}
	i := slices.IndexFunc(def.Spec.Versions, func(v apiextensionsv1.CustomResourceDefinitionVersion) bool { return v.Storage })
	if i < 0 || def.Spec.Versions[i].Schema == nil || def.Spec.Versions[i].Schema.OpenAPIV3Schema == nil {
		return nil, fmt.Errorf("CustomResourceDefinition %q has no stored version with a schema", def.Name)
	}
	version := def.Spec.Versions[i]
	var props apiextensions.JSONSchemaProps
	err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(version.Schema.OpenAPIV3Schema, &props, nil)
	if err != nil {
		return nil, fmt.Errorf("CustomResourceDefinition %q: %w", def.Name, err)
	}
	s := &Schema{APIVersion: def.Spec.Group + "/" + version.Name, Kind: def.Spec.Names.Kind}
	s.structural, err = structural.NewStructural(&props)
	if err != nil {
		return nil, fmt.Errorf("CustomResourceDefinition %q: %w", def.Name, err)
	}
	s.values, _, err = validation.NewSchemaValidator(&props)
	if err != nil {
		return nil, fmt.Errorf("CustomResourceDefinition %q: %w", def.Name, err)
	}
	s.rules = cel.NewValidator(s.structural, true, celconfig.PerCallLimit)
	return s, nil
}

// Check fills in the defaults of a new object and removes its status. It returns every error of
// the API server, one for each field. The object must have a namespace.
func (s *Schema) Check(ctx context.Context, object map[string]any) error {
	if object["apiVersion"] != s.APIVersion || object["kind"] != s.Kind {
		return fmt.Errorf("this is %v %v: use %s %s", object["apiVersion"], object["kind"], s.APIVersion, s.Kind)
	}
	if unknown := s.unknownFields(object); unknown != nil {
		return unknown
	}
	defaulting.Default(object, s.structural)
	delete(object, "status")

	errs := metadata(object)
	errs = append(errs, validation.ValidateCustomResource(nil, object, s.values)...)
	errs = append(errs, listtype.ValidateListSetsAndMaps(nil, s.structural, object)...)
	// The API server also evaluates rules only for objects with the right structure.
	if !slices.ContainsFunc(errs, misshapen) {
		broken, _ := s.rules.Validate(ctx, nil, s.structural, object, nil, celconfig.RuntimeCELCostBudget)
		errs = append(errs, broken...)
	}
	return join(errs)
}

// unknownFields returns an error for each field that the schema does not have. Removing such a
// field would hide a typing error.
func (s *Schema) unknownFields(object map[string]any) error {
	_, _, unknown, err := objectmeta.GetObjectMetaWithOptions(object, objectmeta.ObjectMetaOptions{ReturnUnknownFieldPaths: true})
	if err != nil {
		return fmt.Errorf("metadata: %w", err)
	}
	unknown = append(unknown, pruning.PruneWithOptions(object, s.structural, true, structural.UnknownFieldPathOptions{TrackUnknownFieldPaths: true})...)
	errs := make([]error, len(unknown))
	for i, path := range unknown {
		errs[i] = fmt.Errorf("unknown field %q", path)
	}
	return errors.Join(errs...)
}

func metadata(object map[string]any) field.ErrorList {
	path := field.NewPath("metadata")
	meta, found, err := objectmeta.GetObjectMeta(object, false)
	switch {
	case err != nil:
		return field.ErrorList{field.Invalid(path, object["metadata"], err.Error())}
	case !found:
		return field.ErrorList{field.Required(path.Child("name"), "set a name")}
	}
	return apivalidation.ValidateObjectMeta(meta, true, apivalidation.NameIsDNSSubdomain, path)
}

// misshapen reports whether an error concerns the structure of an object. Rules cannot be
// evaluated then.
func misshapen(err *field.Error) bool {
	switch err.Type {
	case field.ErrorTypeNotSupported, field.ErrorTypeRequired, field.ErrorTypeTooLong, field.ErrorTypeTooMany, field.ErrorTypeTypeInvalid:
		return true
	}
	return false
}

// join returns one error with all messages, without repetitions.
func join(list field.ErrorList) error {
	var errs []error
	seen := map[string]bool{}
	for _, err := range list {
		if text := err.Error(); !seen[text] {
			seen[text] = true
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
