---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: enforcerpools.sluice.dev
spec:
  group: sluice.dev
  names:
    categories:
    - sluice
    kind: EnforcerPool
    listKind: EnforcerPoolList
    plural: enforcerpools
    shortNames:
    - epool
    singular: enforcerpool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.document.policies
      name: Policies
      type: integer
    - jsonPath: .status.workload.desired
      name: Desired
      type: integer
    - jsonPath: .status.workload.updated
      name: Up-to-date
      type: integer
    - jsonPath: .status.enforcers.summary
      name: Enforcers
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.members
      name: Members
      priority: 1
      type: string
    - jsonPath: .status.guests.summary
      name: Guests
      priority: 1
      type: string
    - jsonPath: .status.document.digest
      name: Digest
      priority: 1
      type: string
    - jsonPath: .status.image
      name: Image
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Status
      type: string
    - jsonPath: .status.conditions[?(@.type=="Stalled")].reason
      name: Stalled
      type: string
    - jsonPath: .status.conditions[?(@.type=="Warning")].reason
      name: Warning
      type: string
    - jsonPath: .status.advice.summary
      name: Advice
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          EnforcerPool is a set of enforcers that share counts. It is in the operator's
          namespace. Policies of any namespace select it with spec.poolRef. The manager
          compiles the accepted policies of a pool into one document, and stores it in
          ConfigMaps named sluice-NAME.

          The operator runs the enforcers in a Deployment NAME-enforcers or, with
          volumes, in a StatefulSet of the same name. It also manages Services, a
          PodDisruptionBudget, a NetworkPolicy, a ServiceAccount with its Role, the
          Secret of the gossip keys and, with spec.autoscaling, a
          HorizontalPodAutoscaler. Proxies call the Service sluice-NAME, or sluice for
          the pool "default". With spec.serviceName you run the enforcers yourself.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: Spec describes the wanted pool.
            properties:
              affinity:
                description: |-
                  Affinity of the pods. By default the pods have no affinity, and
                  topologySpreadConstraints spread them.
                properties:
                  nodeAffinity:
                    description: Describes node affinity scheduling rules for the
                      pod.
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        description: |-
                          The scheduler will prefer to schedule pods to nodes that satisfy
                          the affinity expressions specified by this field, but it may choose
                          a node that violates one or more of the expressions. The node that is
                          most preferred is the one with the greatest sum of weights, i.e.
                          for each node that meets all of the scheduling requirements (resource
                          request, requiredDuringScheduling affinity expressions, etc.),
                          compute a sum by iterating through the elements of this field and adding
                          "weight" to the sum if the node matches the corresponding matchExpressions; the
                          node(s) with the highest sum are the most preferred.
                        items:
                          description: |-
                            An empty preferred scheduling term matches all objects with implicit weight 0
                            (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                          properties:
                            preference:
                              description: A node selector term, associated with the
                                corresponding weight.
                              properties:
                                matchExpressions:
                                  description: A list of node selector requirements
                                    by node's labels.
                                  items:
                                    description: |-
                                      A node selector requirement is a selector that contains values, a key, and an operator
                                      that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector
                                          applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          Represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: |-
                                          An array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. If the operator is Gt or Lt, the values
                                          array must have a single element, which will be interpreted as an integer.
                                          This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchFields:
                                  description: A list of node selector requirements
                                    by node's fields.
                                  items:
                                    description: |-
                                      A node selector requirement is a selector that contains values, a key, and an operator
                                      that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector
                                          applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          Represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: |-
                                          An array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. If the operator is Gt or Lt, the values
                                          array must have a single element, which will be interpreted as an integer.
                                          This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                              x-kubernetes-map-type: atomic
                            weight:
                              description: Weight associated with matching the corresponding
                                nodeSelectorTerm, in the range 1-100.
                              format: int32
                              type: integer
                          required:
                          - preference
                          - weight
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        description: |-
                          If the affinity requirements specified by this field are not met at
                          scheduling time, the pod will not be scheduled onto the node.
                          If the affinity requirements specified by this field cease to be met
                          at some point during pod execution (e.g. due to an update), the system
                          may or may not try to eventually evict the pod from its node.
                        properties:
                          nodeSelectorTerms:
                            description: Required. A list of node selector terms.
                              The terms are ORed.
                            items:
                              description: |-
                                A null or empty node selector term matches no objects. The requirements of
                                them are ANDed.
                                The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                              properties:
                                matchExpressions:
                                  description: A list of node selector requirements
                                    by node's labels.
                                  items:
                                    description: |-
                                      A node selector requirement is a selector that contains values, a key, and an operator
                                      that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector
                                          applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          Represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: |-
                                          An array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. If the operator is Gt or Lt, the values
                                          array must have a single element, which will be interpreted as an integer.
                                          This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchFields:
                                  description: A list of node selector requirements
                                    by node's fields.
                                  items:
                                    description: |-
                                      A node selector requirement is a selector that contains values, a key, and an operator
                                      that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector
                                          applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          Represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: |-
                                          An array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. If the operator is Gt or Lt, the values
                                          array must have a single element, which will be interpreted as an integer.
                                          This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                              x-kubernetes-map-type: atomic
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - nodeSelectorTerms
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                  podAffinity:
                    description: Describes pod affinity scheduling rules (e.g. co-locate
                      this pod in the same node, zone, etc. as some other pod(s)).
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        description: |-
                          The scheduler will prefer to schedule pods to nodes that satisfy
                          the affinity expressions specified by this field, but it may choose
                          a node that violates one or more of the expressions. The node that is
                          most preferred is the one with the greatest sum of weights, i.e.
                          for each node that meets all of the scheduling requirements (resource
                          request, requiredDuringScheduling affinity expressions, etc.),
                          compute a sum by iterating through the elements of this field and adding
                          "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the
                          node(s) with the highest sum are the most preferred.
                        items:
                          description: The weights of all of the matched WeightedPodAffinityTerm
                            fields are added per-node to find the most preferred node(s)
                          properties:
                            podAffinityTerm:
                              description: Required. A pod affinity term, associated
                                with the corresponding weight.
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            weight:
                              description: |-
                                weight associated with matching the corresponding podAffinityTerm,
                                in the range 1-100.
                              format: int32
                              type: integer
                          required:
                          - podAffinityTerm
                          - weight
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        description: |-
                          If the affinity requirements specified by this field are not met at
                          scheduling time, the pod will not be scheduled onto the node.
                          If the affinity requirements specified by this field cease to be met
                          at some point during pod execution (e.g. due to a pod label update), the
                          system may or may not try to eventually evict the pod from its node.
                          When there are multiple elements, the lists of nodes corresponding to each
                          podAffinityTerm are intersected, i.e. all terms must be satisfied.
                        items:
                          description: |-
                            Defines a set of pods (namely those matching the labelSelector
                            relative to the given namespace(s)) that this pod should be
                            co-located (affinity) or not co-located (anti-affinity) with,
                            where co-located is defined as running on a node whose value of
                            the label with key <topologyKey> matches that of any node on which
                            a pod of the set of pods is running
                          properties:
                            labelSelector:
                              description: |-
                                A label query over a set of resources, in this case pods.
                                If it's null, this PodAffinityTerm matches with no Pods.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label
                                    selector requirements. The requirements are ANDed.
                                  items:
                                    description: |-
                                      A label selector requirement is a selector that contains values, a key, and an operator that
                                      relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the
                                          selector applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          operator represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: |-
                                          values is an array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. This array is replaced during a strategic
                                          merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: |-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                    map is equivalent to an element of matchExpressions, whose key field is "key", the
                                    operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              description: |-
                                MatchLabelKeys is a set of pod label keys to select which pods will
                                be taken into consideration. The keys are used to lookup values from the
                                incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                to select the group of existing pods which pods will be taken into consideration
                                for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                pod labels will be ignored. The default value is empty.
                                The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                Also, matchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            mismatchLabelKeys:
                              description: |-
                                MismatchLabelKeys is a set of pod label keys to select which pods will
                                be taken into consideration. The keys are used to lookup values from the
                                incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                to select the group of existing pods which pods will be taken into consideration
                                for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                pod labels will be ignored. The default value is empty.
                                The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            namespaceSelector:
                              description: |-
                                A label query over the set of namespaces that the term applies to.
                                The term is applied to the union of the namespaces selected by this field
                                and the ones listed in the namespaces field.
                                null selector and null or empty namespaces list means "this pod's namespace".
                                An empty selector ({}) matches all namespaces.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label
                                    selector requirements. The requirements are ANDed.
                                  items:
                                    description: |-
                                      A label selector requirement is a selector that contains values, a key, and an operator that
                                      relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the
                                          selector applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          operator represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: |-
                                          values is an array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. This array is replaced during a strategic
                                          merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: |-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                    map is equivalent to an element of matchExpressions, whose key field is "key", the
                                    operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            namespaces:
                              description: |-
                                namespaces specifies a static list of namespace names that the term applies to.
                                The term is applied to the union of the namespaces listed in this field
                                and the ones selected by namespaceSelector.
                                null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            topologyKey:
                              description: |-
                                This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                whose value of the label with key topologyKey matches that of any node on which any of the
                                selected pods is running.
                                Empty topologyKey is not allowed.
                              type: string
                          required:
                          - topologyKey
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  podAntiAffinity:
                    description: Describes pod anti-affinity scheduling rules (e.g.
                      avoid putting this pod in the same node, zone, etc. as some
                      other pod(s)).
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        description: |-
                          The scheduler will prefer to schedule pods to nodes that satisfy
                          the anti-affinity expressions specified by this field, but it may choose
                          a node that violates one or more of the expressions. The node that is
                          most preferred is the one with the greatest sum of weights, i.e.
                          for each node that meets all of the scheduling requirements (resource
                          request, requiredDuringScheduling anti-affinity expressions, etc.),
                          compute a sum by iterating through the elements of this field and subtracting
                          "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the
                          node(s) with the highest sum are the most preferred.
                        items:
                          description: The weights of all of the matched WeightedPodAffinityTerm
                            fields are added per-node to find the most preferred node(s)
                          properties:
                            podAffinityTerm:
                              description: Required. A pod affinity term, associated
                                with the corresponding weight.
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            weight:
                              description: |-
                                weight associated with matching the corresponding podAffinityTerm,
                                in the range 1-100.
                              format: int32
                              type: integer
                          required:
                          - podAffinityTerm
                          - weight
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        description: |-
                          If the anti-affinity requirements specified by this field are not met at
                          scheduling time, the pod will not be scheduled onto the node.
                          If the anti-affinity requirements specified by this field cease to be met
                          at some point during pod execution (e.g. due to a pod label update), the
                          system may or may not try to eventually evict the pod from its node.
                          When there are multiple elements, the lists of nodes corresponding to each
                          podAffinityTerm are intersected, i.e. all terms must be satisfied.
                        items:
                          description: |-
                            Defines a set of pods (namely those matching the labelSelector
                            relative to the given namespace(s)) that this pod should be
                            co-located (affinity) or not co-located (anti-affinity) with,
                            where co-located is defined as running on a node whose value of
                            the label with key <topologyKey> matches that of any node on which
                            a pod of the set of pods is running
                          properties:
                            labelSelector:
                              description: |-
                                A label query over a set of resources, in this case pods.
                                If it's null, this PodAffinityTerm matches with no Pods.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label
                                    selector requirements. The requirements are ANDed.
                                  items:
                                    description: |-
                                      A label selector requirement is a selector that contains values, a key, and an operator that
                                      relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the
                                          selector applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          operator represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: |-
                                          values is an array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. This array is replaced during a strategic
                                          merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: |-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                    map is equivalent to an element of matchExpressions, whose key field is "key", the
                                    operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              description: |-
                                MatchLabelKeys is a set of pod label keys to select which pods will
                                be taken into consideration. The keys are used to lookup values from the
                                incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                to select the group of existing pods which pods will be taken into consideration
                                for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                pod labels will be ignored. The default value is empty.
                                The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                Also, matchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            mismatchLabelKeys:
                              description: |-
                                MismatchLabelKeys is a set of pod label keys to select which pods will
                                be taken into consideration. The keys are used to lookup values from the
                                incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                to select the group of existing pods which pods will be taken into consideration
                                for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                pod labels will be ignored. The default value is empty.
                                The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            namespaceSelector:
                              description: |-
                                A label query over the set of namespaces that the term applies to.
                                The term is applied to the union of the namespaces selected by this field
                                and the ones listed in the namespaces field.
                                null selector and null or empty namespaces list means "this pod's namespace".
                                An empty selector ({}) matches all namespaces.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label
                                    selector requirements. The requirements are ANDed.
                                  items:
                                    description: |-
                                      A label selector requirement is a selector that contains values, a key, and an operator that
                                      relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the
                                          selector applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          operator represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: |-
                                          values is an array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. This array is replaced during a strategic
                                          merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: |-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                    map is equivalent to an element of matchExpressions, whose key field is "key", the
                                    operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            namespaces:
                              description: |-
                                namespaces specifies a static list of namespace names that the term applies to.
                                The term is applied to the union of the namespaces listed in this field
                                and the ones selected by namespaceSelector.
                                null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            topologyKey:
                              description: |-
                                This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                whose value of the label with key topologyKey matches that of any node on which any of the
                                selected pods is running.
                                Empty topologyKey is not allowed.
                              type: string
                          required:
                          - topologyKey
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                type: object
              allowedClients:
                description: |-
                  AllowedClients says which clients may reach the enforcers. By default all
                  clients in the cluster may. It needs a network plugin that enforces
                  NetworkPolicies.
                minProperties: 1
                properties:
                  admin:
                    description: |-
                      Admin clients may use the port admin. Prometheus needs it, and so does
                      kubectl sluice: its calls come through the API server, from the addresses
                      of the control plane. The manager is always allowed.
                    items:
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  proxies:
                    description: |-
                      Proxies may ask for decisions, at the ports rls and http. The proxies of
                      spec.gateways are allowed too, if they run in their usual namespaces.
                    items:
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              allowedNamespaces:
                description: |-
                  AllowedNamespaces selects the namespaces whose policies may use the pool.
                  By default all may. A policy of another namespace is Accepted=False with
                  the reason NotAllowedByPool, and no version of it is enforced, not even an
                  older one.
                properties:
                  from:
                    default: All
                    description: From is All, Same (the namespace of the pool), or
                      Selector.
                    enum:
                    - All
                    - Same
                    - Selector
                    type: string
                  selector:
                    description: |-
                      Selector selects namespaces by their labels. The label
                      kubernetes.io/metadata.name is the name of a namespace. An empty selector
                      selects all.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                    x-kubernetes-validations:
                    - message: operator is In or NotIn with values, or Exists or DoesNotExist
                        without
                      rule: '!has(self.matchExpressions) || self.matchExpressions.all(e,
                        e.operator in [''In'', ''NotIn''] ? has(e.values) && size(e.values)
                        > 0 : e.operator in [''Exists'', ''DoesNotExist''] && (!has(e.values)
                        || size(e.values) == 0))'
                type: object
                x-kubernetes-validations:
                - message: 'selector and from: Selector belong together: set both,
                    or neither'
                  rule: (has(self.from) && self.from == 'Selector') == has(self.selector)
              autoscaling:
                description: Autoscaling adjusts the number of enforcers to their
                  load.
                properties:
                  maxReplicas:
                    description: MaxReplicas is the highest number of enforcers.
                    format: int32
                    maximum: 1000
                    minimum: 1
                    type: integer
                  minReplicas:
                    default: 3
                    description: |-
                      MinReplicas is the lowest number of enforcers. With fewer than three,
                      losing one enforcer means losing at least half of the pool.
                    format: int32
                    maximum: 1000
                    minimum: 1
                    type: integer
                  targetCPUUtilizationPercentage:
                    default: 70
                    description: |-
                      TargetCPUUtilizationPercentage is the average CPU usage to aim for, as a
                      percentage of the CPU that the enforcers request. Sidecars do not count.
                    format: int32
                    maximum: 1000
                    minimum: 1
                    type: integer
                  targetCallsPerSecond:
                    description: |-
                      TargetCallsPerSecond is the average number of calls per second that each
                      enforcer should answer. The CPU target still applies: the pool gets the
                      higher of the two numbers of enforcers. The section Sizing of
                      docs/runbook.md says how many calls a second one core answers.

                      The autoscaler reads the metric sluice_calls_per_second of the pods from
                      the API custom.metrics.k8s.io. An adapter must serve it: config/autoscaling
                      has the configuration for prometheus-adapter. Without an adapter the pool
                      grows with its CPU usage but never shrinks, and its condition Scaling is
                      False.
                    format: int32
                    maximum: 10000000
                    minimum: 1
                    type: integer
                required:
                - maxReplicas
                type: object
                x-kubernetes-validations:
                - message: 'maxReplicas is below minReplicas, which is 3 by default:
                    raise maxReplicas, or set a lower minReplicas'
                  rule: self.maxReplicas >= self.minReplicas
              callers:
                description: |-
                  Callers bind proxies and applications to namespaces, for protection
                  Restricted. A ServiceAccount needs no entry for its own namespace. With
                  Baseline, the metric sluice_requests_unauthorized_total counts the calls
                  that Restricted would refuse. A change restarts the enforcers one by one.
                  The section Credentials of docs/proxies.md has examples.
                items:
                  description: |-
                    Caller binds a proxy or an application to the namespaces whose domains it may
                    use.
                  properties:
                    certificateName:
                      description: |-
                        CertificateName selects the callers whose client certificate has exactly
                        this DNS name or URI among its subject alternative names. It needs
                        tls.clientValidation. Whoever can get a certificate with this name from
                        those authorities is this caller.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: write a DNS name such as gateway.example.org, or
                          a URI such as spiffe://example.org/gateway, without wildcards
                        rule: self.matches('^[A-Za-z0-9][-A-Za-z0-9._~:/@%+=]*$')
                    namespaces:
                      description: |-
                        Namespaces whose domains the caller may use. They need not exist yet. '*'
                        stands for all, as a shared gateway needs.
                      items:
                        description: CallerNamespace is the name of a namespace, or
                          '*'.
                        maxLength: 63
                        pattern: ^([*]|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$
                        type: string
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    serviceAccount:
                      description: ServiceAccount selects the callers with a token
                        of this ServiceAccount.
                      properties:
                        name:
                          description: Name of the ServiceAccount.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - message: the name of a ServiceAccount is made of lower
                              case letters, digits, '-' and '.'
                            rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                        namespace:
                          description: Namespace of the ServiceAccount.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - message: the name of a namespace is made of lower case
                              letters, digits and '-'
                            rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      required:
                      - name
                      - namespace
                      type: object
                  required:
                  - namespaces
                  type: object
                  x-kubernetes-validations:
                  - message: set either serviceAccount or certificateName
                    rule: has(self.serviceAccount) != has(self.certificateName)
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              defaults:
                description: |-
                  Defaults apply to the limits of the pool's policies, in fields that a limit
                  leaves out. The condition Accepted of a policy lists the defaults that it
                  uses.
                minProperties: 1
                properties:
                  firstBurst:
                    description: |-
                      FirstBurst of limits without firstBurst, unless their sharing is Exact or
                      Local. The default is Full. With Share, limits no longer ask the key's owner.
                    enum:
                    - Full
                    - Share
                    type: string
                  mode:
                    description: |-
                      Mode of limits without a mode. The default is Enforce. Use Shadow for a
                      pool on trial.
                    enum:
                    - Enforce
                    - Shadow
                    type: string
                  onUnreachable:
                    description: |-
                      OnUnreachable of limits with sharing Exact, or with FairShare and wait, that
                      have no onUnreachable. The default is LocalShare. It does not apply to limits
                      with inFlight.
                    enum:
                    - LocalShare
                    - Deny
                    - Admit
                    type: string
                  sharing:
                    description: |-
                      Sharing of limits without sharing and firstBurst. Usually leave it out:
                      with Gossip, limits no longer ask the key's owner.
                      Local does not apply to limits with scope Global. No value applies to limits
                      with credits.
                    enum:
                    - Gossip
                    - Exact
                    - Local
                    type: string
                type: object
              denialLog:
                description: |-
                  DenialLog makes the enforcers log which limits deny which clients, for
                  kubectl sluice why. Write {} for the default rate. Guests follow this field.
                  A change restarts the enforcers one by one and rewrites the hooks of Gateways.
                  With serviceName, also start the enforcers with --denial-log. docs/denials.md
                  has the details.
                properties:
                  linesPerSecond:
                    default: 100
                    description: |-
                      LinesPerSecond bounds the log of each enforcer. A line sums up 10 seconds
                      of one client at one limit, so 100 is enough for about 1000 denied clients
                      at a time. The log counts further clients without naming them.
                    format: int32
                    maximum: 1000
                    minimum: 1
                    type: integer
                type: object
              domains:
                description: |-
                  Domains say which namespace may use which domain. Policies of other
                  namespaces are Accepted=False with the reason DomainConflict. A new entry
                  also stops the policies of other namespaces that are in force in its
                  domain.

                  A domain without an entry belongs to the namespace of its oldest policy. So
                  another namespace can get it if you delete the policy and create it again.
                items:
                  description: DomainOwner reserves a domain for the policies of one
                    namespace.
                  properties:
                    name:
                      description: |-
                        Name of the domain. With a '*' at its end it is a pattern: 'shop*' stands
                        for every domain that begins with shop. An exact name counts before a
                        pattern, and a longer pattern before a shorter one.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: write a domain such as shop, or a pattern such as
                          'shop*' with the '*' at its end
                        rule: self.matches('^[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?$')
                          || self.matches('^([A-Za-z0-9][A-Za-z0-9._/-]*)?[*]$')
                    namespace:
                      description: Namespace whose policies may use the domain. It
                        need not exist yet.
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: the name of a namespace is made of lower case letters,
                          digits and '-'
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  required:
                  - name
                  - namespace
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              drainTime:
                description: |-
                  DrainTime is how long a stopping enforcer waits for requests through
                  Envoy's ext_proc filter, as behind a Gateway, that have a slot, an upload
                  that a limit reads, or a cost from the response, such as model calls. It
                  exits as soon as the last one ends. After this time, they are charged like
                  aborted requests, and Envoy cuts those with a slot unless it fails open.
                  The time also bounds a long hand-over of the counts.

                  It is from 1s to 1h, and the default is 5m. The grace period of the pods
                  is 30s longer, or 40s with PostgreSQL. A change restarts the enforcers one
                  by one. The section Rollouts with long requests of docs/pools.md has the
                  details.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: use a duration from 1s to 1h, such as 90s or 10m
                  rule: self.matches('^([0-9]{1,5}(h|m|s)){1,3}$') && duration(self)
                    >= duration('1s') && duration(self) <= duration('1h')
              env:
                description: |-
                  Env lists additional environment variables of the enforcers. Use it for
                  options without a field here, such as SLUICE_TRUSTED_HOPS and
                  SLUICE_LOG_LEVEL. docs/reference/flags.md lists them. A field takes
                  precedence over the variable for the same option.
                items:
                  description: EnvVar represents an environment variable present in
                    a Container.
                  properties:
                    name:
                      description: |-
                        Name of the environment variable.
                        May consist of any printable ASCII characters except '='.
                      type: string
                    value:
                      description: |-
                        Variable references $(VAR_NAME) are expanded
                        using the previously defined environment variables in the container and
                        any service environment variables. If a variable cannot be resolved,
                        the reference in the input string will be unchanged. Double $$ are reduced
                        to a single $, which allows for escaping the $(VAR_NAME) syntax: i.e.
                        "$$(VAR_NAME)" will produce the string literal "$(VAR_NAME)".
                        Escaped references will never be expanded, regardless of whether the variable
                        exists or not.
                        Defaults to "".
                      type: string
                    valueFrom:
                      description: Source for the environment variable's value. Cannot
                        be used if value is not empty.
                      properties:
                        configMapKeyRef:
                          description: Selects a key of a ConfigMap.
                          properties:
                            key:
                              description: |-
                                The key to select from the ConfigMap's Data field.
                                Keys in the BinaryData field are not currently propagated to container env vars.
                              type: string
                            name:
                              default: ""
                              description: |-
                                Name of the referent.
                                This field is effectively required, but due to backwards compatibility is
                                allowed to be empty. Instances of this type with an empty value here are
                                almost certainly wrong.
                                More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                              type: string
                            optional:
                              description: Specify whether the ConfigMap or its key
                                must be defined
                              type: boolean
                          required:
                          - key
                          type: object
                          x-kubernetes-map-type: atomic
                        fieldRef:
                          description: |-
                            Selects a field of the pod: supports metadata.name, metadata.namespace, `metadata.labels['<KEY>']`, `metadata.annotations['<KEY>']`,
                            spec.nodeName, spec.serviceAccountName, status.hostIP, status.podIP, status.podIPs.
                          properties:
                            apiVersion:
                              description: Version of the schema the FieldPath is
                                written in terms of, defaults to "v1".
                              type: string
                            fieldPath:
                              description: Path of the field to select in the specified
                                API version.
                              type: string
                          required:
                          - fieldPath
                          type: object
                          x-kubernetes-map-type: atomic
                        fileKeyRef:
                          description: |-
                            FileKeyRef selects a key of the env file.
                            Requires the EnvFiles feature gate to be enabled.
                          properties:
                            key:
                              description: |-
                                The key within the env file. An invalid key will prevent the pod from starting.
                                The keys defined within a source may consist of any printable ASCII characters except '='.
                                During Alpha stage of the EnvFiles feature gate, the key size is limited to 128 characters.
                              type: string
                            optional:
                              default: false
                              description: |-
                                Specify whether the file or its key must be defined. If the file or key
                                does not exist, then the env var is not published.
                                If optional is set to true and the specified key does not exist,
                                the environment variable will not be set in the Pod's containers.

                                If optional is set to false and the specified key does not exist,
                                an error will be returned during Pod creation.
                              type: boolean
                            path:
                              description: |-
                                The path within the volume from which to select the file.
                                Must be relative and may not contain the '..' path or start with '..'.
                              type: string
                            volumeName:
                              description: The name of the volume mount containing
                                the env file.
                              type: string
                          required:
                          - key
                          - path
                          - volumeName
                          type: object
                          x-kubernetes-map-type: atomic
                        resourceFieldRef:
                          description: |-
                            Selects a resource of the container: only resources limits and requests
                            (limits.cpu, limits.memory, limits.ephemeral-storage, requests.cpu, requests.memory and requests.ephemeral-storage) are currently supported.
                          properties:
                            containerName:
                              description: 'Container name: required for volumes,
                                optional for env vars'
                              type: string
                            divisor:
                              anyOf:
                              - type: integer
                              - type: string
                              description: Specifies the output format of the exposed
                                resources, defaults to "1"
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                              x-kubernetes-int-or-string: true
                            resource:
                              description: 'Required: resource to select'
                              type: string
                          required:
                          - resource
                          type: object
                          x-kubernetes-map-type: atomic
                        secretKeyRef:
                          description: Selects a key of a secret in the pod's namespace
                          properties:
                            key:
                              description: The key of the secret to select from.  Must
                                be a valid secret key.
                              type: string
                            name:
                              default: ""
                              description: |-
                                Name of the referent.
                                This field is effectively required, but due to backwards compatibility is
                                allowed to be empty. Instances of this type with an empty value here are
                                almost certainly wrong.
                                More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                              type: string
                            optional:
                              description: Specify whether the Secret or its key must
                                be defined
                              type: boolean
                          required:
                          - key
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                  required:
                  - name
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: 'the operator computes GOMAXPROCS and GOMEMLIMIT: set resources.requests.cpu
                    and resources.limits.memory instead'
                  rule: '!self.exists(v, v.name in [''GOMAXPROCS'', ''GOMEMLIMIT''])'
                - message: 'the operator controls SLUICE_NODE_NAME, SLUICE_POOL_NAME,
                    SLUICE_POOL_NAMESPACE, SLUICE_PEERS, SLUICE_JOURNAL, SLUICE_CHECKPOINTS,
                    SLUICE_GOSSIP_KEY_FILE, SLUICE_GOSSIP_LISTEN and SLUICE_ADMIN_LISTEN:
                    remove them'
                  rule: '!self.exists(v, v.name in [''SLUICE_NODE_NAME'', ''SLUICE_POOL_NAME'',
                    ''SLUICE_POOL_NAMESPACE'', ''SLUICE_PEERS'', ''SLUICE_JOURNAL'',
                    ''SLUICE_CHECKPOINTS'', ''SLUICE_GOSSIP_KEY_FILE'', ''SLUICE_GOSSIP_LISTEN'',
                    ''SLUICE_ADMIN_LISTEN''])'
                - message: 'the grace period of the pods must cover SLUICE_DRAIN_TIME:
                    set drainTime instead'
                  rule: '!self.exists(v, v.name == ''SLUICE_DRAIN_TIME'')'
              gateways:
                description: |-
                  Gateways are the Gateways of the Gateway API whose proxies ask this pool.
                  Policies can then name them and their routes in spec.targetRefs. The manager
                  writes a hook for each Gateway, and needs a RoleBinding in its namespace for
                  that. If several pools list a Gateway, the oldest has it.
                  docs/gateway-api.md has the details.
                items:
                  description: PoolGateway is a Gateway of the Gateway API whose proxies
                    ask the pool.
                  properties:
                    implementation:
                      description: |-
                        Implementation is EnvoyGateway, Istio or Traefik. By default it follows
                        from the controllerName of the Gateway's class. Set it if your
                        installation has another one, as on OpenShift.
                      enum:
                      - EnvoyGateway
                      - Istio
                      - Traefik
                      type: string
                    maxWait:
                      description: |-
                        MaxWait is how long a request may wait its turn at a limit with wait, from
                        1ms to 60s. By default no request waits. Traefik waits only for tokens, and
                        at most 25s. Envoy asks another enforcer if one stops, and the wait then begins
                        again. After four times this long plus 1s, and at least 20s, onFailure decides.
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: use a duration from 1ms to 60s, such as 5s or 500ms
                        rule: self.matches('^([0-9]{1,5}(m|s|ms)){1,3}$') && duration(self)
                          >= duration('1ms') && duration(self) <= duration('60s')
                    name:
                      description: Name of the Gateway. It need not exist yet.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: the name of a Gateway is made of lower case letters,
                          digits, '-' and '.'
                        rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                    namespace:
                      description: Namespace of the Gateway.
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: the name of a namespace is made of lower case letters,
                          digits and '-'
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                    onFailure:
                      description: |-
                        OnFailure is Admit or Deny. It says what the proxies do with a request if
                        no enforcer answers. The default is Admit. Traefik can only deny, so its
                        default is Deny, and Admit is reported as Unsupported. With Admit, a policy
                        with onUnreachable Deny gets the warning FailsOpen.
                      enum:
                      - Admit
                      - Deny
                      type: string
                    quotaHeaders:
                      description: |-
                        QuotaHeaders with the value Always adds the RateLimit headers to each
                        admitted response, which takes a second message to the enforcer. By default,
                        only denials and the responses that a limit reads have them. Traefik cannot
                        add them, so it is reported as Unsupported there.
                      enum:
                      - Always
                      type: string
                    trustedHops:
                      description: |-
                        TrustedHops is the number of proxies in front of the Gateway that append
                        to X-Forwarded-For, such as 1 for a load balancer. The client's address
                        is the entry that the first of them has appended. The default is 0: the
                        address that the Gateway sees. A client that can bypass these proxies can
                        choose its address.
                      format: int32
                      maximum: 16
                      minimum: 0
                      type: integer
                  required:
                  - name
                  - namespace
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                - name
                x-kubernetes-list-type: map
              gossipKeyRotation:
                description: |-
                  GossipKeyRotation replaces the key that encrypts messages between
                  enforcers. Write a new text, such as the date, to start a rotation. The old
                  key is removed when every enforcer and guest has the new one. No enforcer
                  restarts.
                maxLength: 63
                minLength: 1
                type: string
              guests:
                description: |-
                  Guests are namespaces with enforcers outside the pool's pods, such as those
                  inside Envoy. docs/envoy.md describes them. Removing a namespace deletes its
                  key, and rotates the key of the pool.
                items:
                  description: |-
                    GuestNamespace lets enforcers outside the pool's pods join the pool, such as
                    those inside Envoy. They get their policies from the pool, and share its counts.
                  properties:
                    keySecret:
                      default: sluice-gossip-keys
                      description: |-
                        KeySecret is a Secret in this namespace. The manager copies the gossip keys
                        of the pool into it, also after a rotation. Create the Secret, and allow the
                        manager to write it: config/guests has the objects.
                      maxLength: 253
                      minLength: 1
                      type: string
                    namespace:
                      description: |-
                        Namespace of the guests' pods. The NetworkPolicy of the pool lets them reach
                        the port for messages between enforcers.
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: the name of a namespace is made of lower case letters,
                          digits and '-'
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  required:
                  - namespace
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                x-kubernetes-list-type: map
              image:
                description: |-
                  Image is the container image of the enforcers. The default is the manager's
                  --enforcer-image, which matches the manager's version.
                maxLength: 512
                minLength: 1
                type: string
              imagePullPolicy:
                description: |-
                  ImagePullPolicy says when nodes pull the image. The default is that of
                  Kubernetes: Always for the tag :latest, otherwise IfNotPresent. For a pool
                  without an image, the manager's --enforcer-pull-policy replaces this default.
                enum:
                - Always
                - IfNotPresent
                - Never
                type: string
              imagePullSecrets:
                description: |-
                  ImagePullSecrets name Secrets in the pool's namespace with credentials for
                  the image's registry.
                items:
                  description: |-
                    LocalObjectReference contains enough information to let you locate the
                    referenced object inside the same namespace.
                  properties:
                    name:
                      default: ""
                      description: |-
                        Name of the referent.
                        This field is effectively required, but due to backwards compatibility is
                        allowed to be empty. Instances of this type with an empty value here are
                        almost certainly wrong.
                        More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                      type: string
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              limitsPaused:
                description: |-
                  LimitsPaused stops all limiting and waiting in the pool, and restarts
                  nothing. Usage is still counted and billed, but no client earns a ban.
                  Overrides with deny, the credentials of callers, and refunds: Deny stay in
                  force. Leave this field out of Git, so that no sync undoes it.
                type: boolean
              maxKeys:
                description: |-
                  MaxKeys is the number of clients that an enforcer can count at the same
                  time. Each takes about 80 bytes. The enforcer can also keep as many usage
                  records of long limits and budgets, of at least 100 bytes each. When it is
                  full, the namespace with the most clients loses those that used the least of
                  their quota. The default is 1000000.

                  Clients of limits with sharing Exact take about 400 bytes each. An enforcer
                  keeps the authoritative count of at most 250000 of them, or of a quarter of
                  maxKeys if that is more, and never of more than maxKeys. It can hold leased
                  tokens of as many other clients.
                format: int32
                maximum: 100000000
                minimum: 1000
                type: integer
              nodeSelector:
                additionalProperties:
                  type: string
                description: NodeSelector restricts the pods to nodes with these labels.
                maxProperties: 32
                nullable: true
                type: object
              podAnnotations:
                additionalProperties:
                  type: string
                description: PodAnnotations are annotations of the pods.
                maxProperties: 64
                nullable: true
                type: object
              podLabels:
                additionalProperties:
                  type: string
                description: |-
                  PodLabels are additional labels of the pods. The labels that select the pods
                  cannot be set.
                maxProperties: 64
                nullable: true
                type: object
                x-kubernetes-validations:
                - message: 'the labels app.kubernetes.io/name, app.kubernetes.io/component,
                    sluice.dev/pool, pod-template-hash and controller-revision-hash
                    select the pods: use other names'
                  rule: '![''app.kubernetes.io/name'', ''app.kubernetes.io/component'',
                    ''sluice.dev/pool'', ''pod-template-hash'', ''controller-revision-hash''].exists(name,
                    name in self)'
              podSecurityContext:
                description: |-
                  PodSecurityContext is the security context of the pods. Without it,
                  runAsUser, runAsGroup and fsGroup are 65532, or on OpenShift those of the
                  namespace. With it, the pods have only the IDs that it sets. With storage,
                  most volumes need an fsGroup.

                  Unless you set them, runAsNonRoot is true and seccompProfile is
                  RuntimeDefault.
                properties:
                  appArmorProfile:
                    description: |-
                      appArmorProfile is the AppArmor options to use by the containers in this pod.
                      Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      localhostProfile:
                        description: |-
                          localhostProfile indicates a profile loaded on the node that should be used.
                          The profile must be preconfigured on the node to work.
                          Must match the loaded name of the profile.
                          Must be set if and only if type is "Localhost".
                        type: string
                      type:
                        description: |-
                          type indicates which kind of AppArmor profile will be applied.
                          Valid options are:
                            Localhost - a profile pre-loaded on the node.
                            RuntimeDefault - the container runtime's default profile.
                            Unconfined - no AppArmor enforcement.
                        type: string
                    required:
                    - type
                    type: object
                  fsGroup:
                    description: |-
                      A special supplemental group that applies to all containers in a pod.
                      Some volume types allow the Kubelet to change the ownership of that volume
                      to be owned by the pod:

                      1. The owning GID will be the FSGroup
                      2. The setgid bit is set (new files created in the volume will be owned by FSGroup)
                      3. The permission bits are OR'd with rw-rw----

                      If unset, the Kubelet will not modify the ownership and permissions of any volume.
                      Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  fsGroupChangePolicy:
                    description: |-
                      fsGroupChangePolicy defines behavior of changing ownership and permission of the volume
                      before being exposed inside Pod. This field will only apply to
                      volume types which support fsGroup based ownership(and permissions).
                      It will have no effect on ephemeral volume types such as: secret, configmaps
                      and emptydir.
                      Valid values are "OnRootMismatch" and "Always". If not specified, "Always" is used.
                      Note that this field cannot be set when spec.os.name is windows.
                    type: string
                  runAsGroup:
                    description: |-
                      The GID to run the entrypoint of the container process.
                      Uses runtime default if unset.
                      May also be set in SecurityContext.  If set in both SecurityContext and
                      PodSecurityContext, the value specified in SecurityContext takes precedence
                      for that container.
                      Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  runAsNonRoot:
                    description: |-
                      Indicates that the container must run as a non-root user.
                      If true, the Kubelet will validate the image at runtime to ensure that it
                      does not run as UID 0 (root) and fail to start the container if it does.
                      If unset or false, no such validation will be performed.
                      May also be set in SecurityContext.  If set in both SecurityContext and
                      PodSecurityContext, the value specified in SecurityContext takes precedence.
                    type: boolean
                  runAsUser:
                    description: |-
                      The UID to run the entrypoint of the container process.
                      Defaults to user specified in image metadata if unspecified.
                      May also be set in SecurityContext.  If set in both SecurityContext and
                      PodSecurityContext, the value specified in SecurityContext takes precedence
                      for that container.
                      Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  seLinuxChangePolicy:
                    description: |-
                      seLinuxChangePolicy defines how the container's SELinux label is applied to all volumes used by the Pod.
                      It has no effect on nodes that do not support SELinux or to volumes does not support SELinux.
                      Valid values are "MountOption" and "Recursive".

                      "Recursive" means relabeling of all files on all Pod volumes by the container runtime.
                      This may be slow for large volumes, but allows mixing privileged and unprivileged Pods sharing the same volume on the same node.

                      "MountOption" mounts all eligible Pod volumes with `-o context` mount option.
                      This requires all Pods that share the same volume to use the same SELinux label.
                      It is not possible to share the same volume among privileged and unprivileged Pods.
                      Eligible volumes are in-tree FibreChannel and iSCSI volumes, and all CSI volumes
                      whose CSI driver announces SELinux support by setting spec.seLinuxMount: true in their
                      CSIDriver instance. Other volumes are always re-labelled recursively.

                      If not specified, "MountOption" is used.

                      This field affects only Pods that have SELinux label set, either in PodSecurityContext or in SecurityContext of all containers.

                      All Pods that use the same volume should use the same seLinuxChangePolicy, otherwise some pods can get stuck in ContainerCreating state.
                      Note that this field cannot be set when spec.os.name is windows.
                    type: string
                  seLinuxOptions:
                    description: |-
                      The SELinux context to be applied to all containers.
                      If unspecified, the container runtime will allocate a random SELinux context for each
                      container.  May also be set in SecurityContext.  If set in
                      both SecurityContext and PodSecurityContext, the value specified in SecurityContext
                      takes precedence for that container.
                      Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      level:
                        description: Level is SELinux level label that applies to
                          the container.
                        type: string
                      role:
                        description: Role is a SELinux role label that applies to
                          the container.
                        type: string
                      type:
                        description: Type is a SELinux type label that applies to
                          the container.
                        type: string
                      user:
                        description: User is a SELinux user label that applies to
                          the container.
                        type: string
                    type: object
                  seccompProfile:
                    description: |-
                      The seccomp options to use by the containers in this pod.
                      Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      localhostProfile:
                        description: |-
                          localhostProfile indicates a profile defined in a file on the node should be used.
                          The profile must be preconfigured on the node to work.
                          Must be a descending path, relative to the kubelet's configured seccomp profile location.
                          Must be set if type is "Localhost". Must NOT be set for any other type.
                        type: string
                      type:
                        description: |-
                          type indicates which kind of seccomp profile will be applied.
                          Valid options are:

                          Localhost - a profile defined in a file on the node should be used.
                          RuntimeDefault - the container runtime default profile should be used.
                          Unconfined - no profile should be applied.
                        type: string
                    required:
                    - type
                    type: object
                  supplementalGroups:
                    description: |-
                      A list of groups applied to the first process run in each container, in
                      addition to the container's primary GID and fsGroup (if specified).  If
                      the SupplementalGroupsPolicy feature is enabled, the
                      supplementalGroupsPolicy field determines whether these are in addition
                      to or instead of any group memberships defined in the container image.
                      If unspecified, no additional groups are added, though group memberships
                      defined in the container image may still be used, depending on the
                      supplementalGroupsPolicy field.
                      Note that this field cannot be set when spec.os.name is windows.
                    items:
                      format: int64
                      type: integer
                    type: array
                    x-kubernetes-list-type: atomic
                  supplementalGroupsPolicy:
                    description: |-
                      Defines how supplemental groups of the first container processes are calculated.
                      Valid values are "Merge" and "Strict". If not specified, "Merge" is used.
                      (Alpha) Using the field requires the SupplementalGroupsPolicy feature gate to be enabled
                      and the container runtime must implement support for this feature.
                      Note that this field cannot be set when spec.os.name is windows.
                    type: string
                  sysctls:
                    description: |-
                      Sysctls hold a list of namespaced sysctls used for the pod. Pods with unsupported
                      sysctls (by the container runtime) might fail to launch.
                      Note that this field cannot be set when spec.os.name is windows.
                    items:
                      description: Sysctl defines a kernel parameter to be set
                      properties:
                        name:
                          description: Name of a property to set
                          type: string
                        value:
                          description: Value of a property to set
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  windowsOptions:
                    description: |-
                      The Windows specific settings applied to all containers.
                      If unspecified, the options within a container's SecurityContext will be used.
                      If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence.
                      Note that this field cannot be set when spec.os.name is linux.
                    properties:
                      gmsaCredentialSpec:
                        description: |-
                          GMSACredentialSpec is where the GMSA admission webhook
                          (https://github.com/kubernetes-sigs/windows-gmsa) inlines the contents of the
                          GMSA credential spec named by the GMSACredentialSpecName field.
                        type: string
                      gmsaCredentialSpecName:
                        description: GMSACredentialSpecName is the name of the GMSA
                          credential spec to use.
                        type: string
                      hostProcess:
                        description: |-
                          HostProcess determines if a container should be run as a 'Host Process' container.
                          All of a Pod's containers must have the same effective HostProcess value
                          (it is not allowed to have a mix of HostProcess containers and non-HostProcess containers).
                          In addition, if HostProcess is true then HostNetwork must also be set to true.
                        type: boolean
                      runAsUserName:
                        description: |-
                          The UserName in Windows to run the entrypoint of the container process.
                          Defaults to the user specified in image metadata if unspecified.
                          May also be set in PodSecurityContext. If set in both SecurityContext and
                          PodSecurityContext, the value specified in SecurityContext takes precedence.
                        type: string
                    type: object
                type: object
              priorityClassName:
                description: |-
                  PriorityClassName is the PriorityClass of the pods. Proxies wait for
                  enforcers, so choose a higher priority than that of the services they
                  protect. The default is that of the cluster.
                maxLength: 253
                minLength: 1
                type: string
              profiling:
                description: |-
                  Profiling makes the enforcers serve Go's profiles at their admin port, to
                  callers who may reset a client. A change restarts the enforcers one by one.
                  The section Profiles of docs/runbook.md has the commands.
                type: boolean
              protection:
                description: |-
                  Protection is Open, Baseline or Restricted. The default is Baseline. The
                  condition Protected says what is open. docs/security.md has the details.

                  Open: whoever reaches the enforcers can charge, refund, read and reset
                  every quota.

                  Baseline: resets, backups and the details of policies and clients need
                  Kubernetes RBAC. A limit refuses refunds, unless it has refunds: Allow.

                  Restricted: as Baseline. In addition, each call needs a ServiceAccount
                  token or a client certificate, and reaches only the domains of the
                  caller's namespaces.

                  With serviceName, give the enforcers the same level with --protection.
                enum:
                - Open
                - Baseline
                - Restricted
                type: string
              replicas:
                description: |-
                  Replicas is the number of enforcers. With 0, nothing limits the requests of
                  this pool. Without it, the Deployment starts with three, or with
                  autoscaling.minReplicas, and then your autoscaler or kubectl scale sets the
                  number.

                  Your autoscaler can scale the Deployment NAME-enforcers or the EnforcerPool.
                  For the EnforcerPool it needs a first value here. Otherwise it reports that
                  the spec replicas field ".spec.replicas" does not exist.
                format: int32
                maximum: 1000
                minimum: 0
                type: integer
              resources:
                description: |-
                  Resources of each enforcer. By default it requests 100m of CPU, and 64Mi of
                  memory plus 260 bytes for each of maxKeys. Its memory limit is 256Mi plus
                  680 bytes for each of maxKeys, or 980 with storage. Each maxSize in tables
                  adds to the request once, and to the limit three times, because a reload
                  needs a second copy. A value here replaces all of these defaults.

                  An enforcer uses as many cores as it requests, rounded up. The section
                  Sizing of docs/runbook.md says how many calls a second one core answers.
                properties:
                  claims:
                    description: |-
                      Claims lists the names of resources, defined in spec.resourceClaims,
                      that are used by this container.

                      This field depends on the
                      DynamicResourceAllocation feature gate.

                      This field is immutable. It can only be set for containers.
                    items:
                      description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                      properties:
                        name:
                          description: |-
                            Name must match the name of one entry in pod.spec.resourceClaims of
                            the Pod where this field is used. It makes that resource available
                            inside a container.
                          type: string
                        request:
                          description: |-
                            Request is the name chosen for a request in the referenced claim.
                            If empty, everything from the claim is made available, otherwise
                            only the result of this request.
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  limits:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: |-
                      Limits describes the maximum amount of compute resources allowed.
                      More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                    type: object
                  requests:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: |-
                      Requests describes the minimum amount of compute resources required.
                      If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                      otherwise to an implementation-defined value. Requests cannot exceed Limits.
                      More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                    type: object
                type: object
              securityContext:
                description: |-
                  SecurityContext is the security context of the enforcer's container. Unless
                  you set them, allowPrivilegeEscalation is false, readOnlyRootFilesystem is
                  true, and capabilities drops ALL.
                properties:
                  allowPrivilegeEscalation:
                    description: |-
                      AllowPrivilegeEscalation controls whether a process can gain more
                      privileges than its parent process. This bool directly controls if
                      the no_new_privs flag will be set on the container process.
                      AllowPrivilegeEscalation is true always when the container is:
                      1) run as Privileged
                      2) has CAP_SYS_ADMIN
                      Note that this field cannot be set when spec.os.name is windows.
                    type: boolean
                  appArmorProfile:
                    description: |-
                      appArmorProfile is the AppArmor options to use by this container. If set, this profile
                      overrides the pod's appArmorProfile.
                      Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      localhostProfile:
                        description: |-
                          localhostProfile indicates a profile loaded on the node that should be used.
                          The profile must be preconfigured on the node to work.
                          Must match the loaded name of the profile.
                          Must be set if and only if type is "Localhost".
                        type: string
                      type:
                        description: |-
                          type indicates which kind of AppArmor profile will be applied.
                          Valid options are:
                            Localhost - a profile pre-loaded on the node.
                            RuntimeDefault - the container runtime's default profile.
                            Unconfined - no AppArmor enforcement.
                        type: string
                    required:
                    - type
                    type: object
                  capabilities:
                    description: |-
                      The capabilities to add/drop when running containers.
                      Defaults to the default set of capabilities granted by the container runtime.
                      Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      add:
                        description: Added capabilities
                        items:
                          description: Capability represent POSIX capabilities type
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                      drop:
                        description: Removed capabilities
                        items:
                          description: Capability represent POSIX capabilities type
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  privileged:
                    description: |-
                      Run container in privileged mode.
                      Processes in privileged containers are essentially equivalent to root on the host.
                      Defaults to false.
                      Note that this field cannot be set when spec.os.name is windows.
                    type: boolean
                  procMount:
                    description: |-
                      procMount denotes the type of proc mount to use for the containers.
                      The default value is Default which uses the container runtime defaults for
                      readonly paths and masked paths.
                      Note that this field cannot be set when spec.os.name is windows.
                    type: string
                  readOnlyRootFilesystem:
                    description: |-
                      Whether this container has a read-only root filesystem.
                      Default is false.
                      Note that this field cannot be set when spec.os.name is windows.
                    type: boolean
                  runAsGroup:
                    description: |-
                      The GID to run the entrypoint of the container process.
                      Uses runtime default if unset.
                      May also be set in PodSecurityContext.  If set in both SecurityContext and
                      PodSecurityContext, the value specified in SecurityContext takes precedence.
                      Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  runAsNonRoot:
                    description: |-
                      Indicates that the container must run as a non-root user.
                      If true, the Kubelet will validate the image at runtime to ensure that it
                      does not run as UID 0 (root) and fail to start the container if it does.
                      If unset or false, no such validation will be performed.
                      May also be set in PodSecurityContext.  If set in both SecurityContext and
                      PodSecurityContext, the value specified in SecurityContext takes precedence.
                    type: boolean
                  runAsUser:
                    description: |-
                      The UID to run the entrypoint of the container process.
                      Defaults to user specified in image metadata if unspecified.
                      May also be set in PodSecurityContext.  If set in both SecurityContext and
                      PodSecurityContext, the value specified in SecurityContext takes precedence.
                      Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  seLinuxOptions:
                    description: |-
                      The SELinux context to be applied to the container.
                      If unspecified, the container runtime will allocate a random SELinux context for each
                      container.  May also be set in PodSecurityContext.  If set in both SecurityContext and
                      PodSecurityContext, the value specified in SecurityContext takes precedence.
                      Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      level:
                        description: Level is SELinux level label that applies to
                          the container.
                        type: string
                      role:
                        description: Role is a SELinux role label that applies to
                          the container.
                        type: string
                      type:
                        description: Type is a SELinux type label that applies to
                          the container.
                        type: string
                      user:
                        description: User is a SELinux user label that applies to
                          the container.
                        type: string
                    type: object
                  seccompProfile:
                    description: |-
                      The seccomp options to use by this container. If seccomp options are
                      provided at both the pod & container level, the container options
                      override the pod options.
                      Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      localhostProfile:
                        description: |-
                          localhostProfile indicates a profile defined in a file on the node should be used.
                          The profile must be preconfigured on the node to work.
                          Must be a descending path, relative to the kubelet's configured seccomp profile location.
                          Must be set if type is "Localhost". Must NOT be set for any other type.
                        type: string
                      type:
                        description: |-
                          type indicates which kind of seccomp profile will be applied.
                          Valid options are:

                          Localhost - a profile defined in a file on the node should be used.
                          RuntimeDefault - the container runtime default profile should be used.
                          Unconfined - no profile should be applied.
                        type: string
                    required:
                    - type
                    type: object
                  windowsOptions:
                    description: |-
                      The Windows specific settings applied to all containers.
                      If unspecified, the options from the PodSecurityContext will be used.
                      If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence.
                      Note that this field cannot be set when spec.os.name is linux.
                    properties:
                      gmsaCredentialSpec:
                        description: |-
                          GMSACredentialSpec is where the GMSA admission webhook
                          (https://github.com/kubernetes-sigs/windows-gmsa) inlines the contents of the
                          GMSA credential spec named by the GMSACredentialSpecName field.
                        type: string
                      gmsaCredentialSpecName:
                        description: GMSACredentialSpecName is the name of the GMSA
                          credential spec to use.
                        type: string
                      hostProcess:
                        description: |-
                          HostProcess determines if a container should be run as a 'Host Process' container.
                          All of a Pod's containers must have the same effective HostProcess value
                          (it is not allowed to have a mix of HostProcess containers and non-HostProcess containers).
                          In addition, if HostProcess is true then HostNetwork must also be set to true.
                        type: boolean
                      runAsUserName:
                        description: |-
                          The UserName in Windows to run the entrypoint of the container process.
                          Defaults to the user specified in image metadata if unspecified.
                          May also be set in PodSecurityContext. If set in both SecurityContext and
                          PodSecurityContext, the value specified in SecurityContext takes precedence.
                        type: string
                    type: object
                type: object
              serviceMesh:
                description: |-
                  ServiceMesh is the mesh that adds sidecars to the enforcers: Istio or Linkerd.
                  The pods then get annotations that exclude port 7946 from the sidecar, beside
                  any ports in podAnnotations. Enforcers encrypt that traffic themselves, and
                  need it before they are ready. A change restarts the enforcers one by one.
                enum:
                - Istio
                - Linkerd
                type: string
              serviceName:
                description: |-
                  ServiceName means that you run the pool's enforcers yourself. It is the
                  name of a headless Service in the pool's namespace, whose EndpointSlices
                  list the enforcers. The Service needs a port "gossip" and a port "admin".
                  With TLS, name the latter "admin-tls"; the manager then verifies it by
                  tls.secretName.

                  The operator creates nothing for such a pool. It removes what it created
                  earlier, except the gossip keys. Start the enforcers with
                  --peers=kubernetes:SERVICE if the Service is not called NAME-enforcers.
                maxLength: 63
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: the name of a Service is made of lower case letters, digits
                    and '-', and begins with a letter
                  rule: self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
              storage:
                description: |-
                  Storage keeps the counts on a volume for each enforcer, or in PostgreSQL. A
                  crash of all enforcers then loses only the last second. Without storage,
                  quotas and bans are saved in Secrets: a crash loses the last minutes, and
                  there is room for at least 150,000 records.

                  With volumes, the enforcers run in a StatefulSet NAME-enforcers instead of a
                  Deployment. You can set or remove this field at any time: the enforcers of
                  both share their counts until the new ones are ready. The condition
                  CountsStored says whether it works.

                  The PersistentVolumeClaims stay when you remove this field, scale down or
                  delete the pool. Delete them yourself.
                properties:
                  keepCounts:
                    description: |-
                      KeepCounts decides which counts apply if an established pool finds those of
                      an earlier pool in its storage. They cannot be added up. Current keeps the
                      pool's counts, and Earlier replaces them for good. Without the field, the
                      pool keeps its counts, and is Stalled with the reason EarlierCountsFound.
                      A change restarts the enforcers one by one.
                    enum:
                    - Current
                    - Earlier
                    type: string
                  postgres:
                    description: |-
                      Postgres stores the counts in a PostgreSQL database instead of volumes. Size
                      and storageClassName are then ignored. Pools with the same database share
                      their limits with scope Global. docs/postgres.md has the details.
                    properties:
                      poolName:
                        description: |-
                          PoolName is the name of this pool in the database. Each pool needs its own,
                          also in another cluster. The default is CLUSTER/NAMESPACE/NAME, where CLUSTER
                          is the beginning of the UID of the namespace kube-system. Set it if a rebuilt
                          cluster should continue with the counts of this pool.
                        maxLength: 128
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: the name of a pool in the database is made of letters,
                            digits, '.', '_', '/' and '-', and begins with a letter
                            or digit
                          rule: self.matches('^[A-Za-z0-9][A-Za-z0-9._/-]*$')
                      resetToJoin:
                        description: |-
                          ResetToJoin lets the pool reset all its counts if it cannot share Global
                          limits otherwise. The condition GlobalLimitsShared then has the reason
                          CountedApart. Remove the field when that condition is True.
                        type: boolean
                      retention:
                        default: 400d
                        description: |-
                          Retention is how long the database keeps the usage of a period after its
                          end. It is a number of days or hours, such as 90d or 2160h, and at least 3d.
                        maxLength: 16
                        type: string
                        x-kubernetes-validations:
                        - message: use a number of days from 3d to 9999d, or of hours
                            from 72h to 99999h
                          rule: self.matches('^([3-9]|[1-9][0-9]{1,3})d$') || self.matches('^[0-9]{1,5}h$')
                            && duration(self) >= duration('72h')
                      secretRef:
                        description: |-
                          SecretRef names the connection string, such as
                          postgresql://USER:PASSWORD@HOST:5432/DATABASE. Enforcers have all keys of the
                          Secret as files in /etc/sluice/postgres, and use ca.crt, tls.crt and tls.key
                          for TLS. A change of the Secret needs no restart.
                        properties:
                          key:
                            default: uri
                            description: Key with the connection string. The default
                              fits the Secrets of CloudNativePG.
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: 'write a key of the Secret, such as uri: it
                                is made of letters, digits, ''.'', ''_'' and ''-'''
                              rule: self.matches('^[.]?[A-Za-z0-9_-][A-Za-z0-9._-]*$')
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  size:
                    anyOf:
                    - type: integer
                    - type: string
                    default: 1Gi
                    description: Size of each volume.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: a volume needs a size above 0, such as 1Gi
                      rule: quantity(string(self)).isGreaterThan(quantity('0'))
                  storageClassName:
                    description: |-
                      StorageClassName is the StorageClass of the volumes. The default is that of
                      the cluster. An empty text selects PersistentVolumes without a class.
                    maxLength: 253
                    type: string
                type: object
              tables:
                description: |-
                  Tables lists the namespaces whose policies may have spec.table, and the
                  memory for their rows. It needs storage.postgres and a pool without guests.
                  A change restarts the enforcers one by one. docs/plans.md has the details.
                items:
                  description: TableBudget lets the policies of a namespace have spec.table.
                  properties:
                    maxSize:
                      default: 256Mi
                      description: |-
                        MaxSize is the memory for all tables of the namespace in each enforcer, in
                        Mi or Gi. The default fits a million rows of six short columns. If a table
                        outgrows it, enforcers keep the rows that they have.
                      maxLength: 16
                      type: string
                      x-kubernetes-validations:
                      - message: write a whole number of Mi or Gi below 100Gi, such
                          as 256Mi
                        rule: self.matches('^([1-9][0-9]{0,4}Mi|[1-9][0-9]?Gi)$')
                    namespace:
                      description: Namespace of the policies and their tables.
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: the name of a namespace is made of lower case letters,
                          digits and '-'
                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  required:
                  - namespace
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                x-kubernetes-list-type: map
              teamSubjects:
                description: |-
                  TeamSubjects may reach the admin ports of a protected pool through the API
                  server, which the commands of kubectl sluice need for teams. The enforcers
                  still check each caller's token. The default is the Group
                  system:serviceaccounts, because the plugin can call as a ServiceAccount of
                  the team. Write [] for nobody. Observers and resetters need no entry.
                items:
                  description: |-
                    Subject contains a reference to the object or user identities a role binding applies to.  This can either hold a direct API object reference,
                    or a value for non-objects such as user and group names.
                  properties:
                    apiGroup:
                      description: |-
                        apiGroup holds the API group of the referenced subject.
                        Defaults to "" for ServiceAccount subjects.
                        Defaults to "rbac.authorization.k8s.io" for User and Group subjects.
                      type: string
                    kind:
                      description: |-
                        kind of object being referenced. Values defined by this API group are "User", "Group", and "ServiceAccount".
                        If the Authorizer does not recognized the kind value, the Authorizer should report an error.
                      type: string
                    name:
                      description: name of the object being referenced.
                      type: string
                    namespace:
                      description: |-
                        namespace of the referenced object.  If the object kind is non-namespace, such as "User" or "Group", and this value is not empty
                        the Authorizer should report an error.
                      type: string
                  required:
                  - kind
                  - name
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: the kind of a subject is Group, User or ServiceAccount
                  rule: self.all(s, s.kind in ['Group', 'User', 'ServiceAccount'])
              tls:
                description: |-
                  TLS turns on TLS at the ports rls, http and admin. By default they use
                  plain text. Set tls.mode to Permissive while you change the proxies to TLS.
                properties:
                  clientValidation:
                    description: |-
                      ClientValidation requires a certificate from proxies at the ports rls and
                      http (mTLS). By default no port requires one. The port admin never does,
                      because the kubelet's probes have none.
                    properties:
                      caCertificateRefs:
                        description: |-
                          CACertificateRefs name objects with certificates of authorities, as PEM in
                          the key ca.crt. A client certificate of any of these authorities is valid.
                        items:
                          description: CACertificateRef names a ConfigMap or a Secret
                            of the pool's namespace.
                          properties:
                            kind:
                              description: Kind is ConfigMap or Secret.
                              enum:
                              - ConfigMap
                              - Secret
                              type: string
                            name:
                              description: Name of the object.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                        maxItems: 8
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                    required:
                    - caCertificateRefs
                    type: object
                  mode:
                    description: |-
                      Mode is Strict or Permissive. The default is Strict. With Permissive, the
                      ports rls and http also accept plain text, from any client. To change a
                      running pool to TLS, start with Permissive, and set Strict when every proxy
                      uses TLS. No call fails on the way.
                    enum:
                    - Strict
                    - Permissive
                    type: string
                  secretName:
                    description: |-
                      SecretName is the name of a Secret of type kubernetes.io/tls in the pool's
                      namespace, such as cert-manager creates. It has the certificate in tls.crt
                      and the private key in tls.key. The manager verifies the enforcers by the
                      authority in ca.crt, if there is one.

                      The certificate must be valid for NAME.NAMESPACE.svc of the Service that
                      proxies call, such as sluice.sluice-system.svc for the pool "default".
                      Enforcers load a new certificate without a restart, usually within a
                      minute.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - secretName
                type: object
              tolerations:
                description: Tolerations let the pods run on nodes with these taints.
                items:
                  description: |-
                    The pod this Toleration is attached to tolerates any taint that matches
                    the triple <key,value,effect> using the matching operator <operator>.
                  properties:
                    effect:
                      description: |-
                        Effect indicates the taint effect to match. Empty means match all taint effects.
                        When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                      type: string
                    key:
                      description: |-
                        Key is the taint key that the toleration applies to. Empty means match all taint keys.
                        If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                      type: string
                    operator:
                      description: |-
                        Operator represents a key's relationship to the value.
                        Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                        Exists is equivalent to wildcard for value, so that a pod can
                        tolerate all taints of a particular category.
                        Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                      type: string
                    tolerationSeconds:
                      description: |-
                        TolerationSeconds represents the period of time the toleration (which must be
                        of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                        it is not set, which means tolerate the taint forever (do not evict). Zero and
                        negative values will be treated as 0 (evict immediately) by the system.
                      format: int64
                      type: integer
                    value:
                      description: |-
                        Value is the taint value the toleration matches to.
                        If the operator is Exists, the value should be empty, otherwise just a regular string.
                      type: string
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              topologySpreadConstraints:
                description: |-
                  TopologySpreadConstraints spread the pods. By default they are spread
                  evenly over zones and over nodes where that is possible. A constraint
                  without a labelSelector applies to the pods of this pool.
                items:
                  description: TopologySpreadConstraint specifies how to spread matching
                    pods among the given topology.
                  properties:
                    labelSelector:
                      description: |-
                        LabelSelector is used to find matching pods.
                        Pods that match this label selector are counted to determine the number of pods
                        in their corresponding topology domain.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that
                              relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values.
                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn,
                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                  the values array must be empty. This array is replaced during a strategic
                                  merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    matchLabelKeys:
                      description: |-
                        MatchLabelKeys is a set of pod label keys to select the pods over which
                        spreading will be calculated. The keys are used to lookup values from the
                        incoming pod labels, those key-value labels are ANDed with labelSelector
                        to select the group of existing pods over which spreading will be calculated
                        for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                        MatchLabelKeys cannot be set when LabelSelector isn't set.
                        Keys that don't exist in the incoming pod labels will
                        be ignored. A null or empty list means only match against labelSelector.

                        This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    maxSkew:
                      description: |-
                        MaxSkew describes the degree to which pods may be unevenly distributed.
                        When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                        between the number of matching pods in the target topology and the global minimum.
                        The global minimum is the minimum number of matching pods in an eligible domain
                        or zero if the number of eligible domains is less than MinDomains.
                        For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                        labelSelector spread as 2/2/1:
                        In this case, the global minimum is 1.
                        | zone1 | zone2 | zone3 |
                        |  P P  |  P P  |   P   |
                        - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                        scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                        violate MaxSkew(1).
                        - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                        When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                        to topologies that satisfy it.
                        It's a required field. Default value is 1 and 0 is not allowed.
                      format: int32
                      type: integer
                    minDomains:
                      description: |-
                        MinDomains indicates a minimum number of eligible domains.
                        When the number of eligible domains with matching topology keys is less than minDomains,
                        Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                        And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                        this value has no effect on scheduling.
                        As a result, when the number of eligible domains is less than minDomains,
                        scheduler won't schedule more than maxSkew Pods to those domains.
                        If value is nil, the constraint behaves as if MinDomains is equal to 1.
                        Valid values are integers greater than 0.
                        When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                        For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                        labelSelector spread as 2/2/2:
                        | zone1 | zone2 | zone3 |
                        |  P P  |  P P  |  P P  |
                        The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                        In this situation, new pod with the same labelSelector cannot be scheduled,
                        because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                        it will violate MaxSkew.
                      format: int32
                      type: integer
                    nodeAffinityPolicy:
                      description: |-
                        NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                        when calculating pod topology spread skew. Options are:
                        - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                        - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                        If this value is nil, the behavior is equivalent to the Honor policy.
                      type: string
                    nodeTaintsPolicy:
                      description: |-
                        NodeTaintsPolicy indicates how we will treat node taints when calculating
                        pod topology spread skew. Options are:
                        - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                        has a toleration, are included.
                        - Ignore: node taints are ignored. All nodes are included.

                        If this value is nil, the behavior is equivalent to the Ignore policy.
                      type: string
                    topologyKey:
                      description: |-
                        TopologyKey is the key of node labels. Nodes that have a label with this key
                        and identical values are considered to be in the same topology.
                        We consider each <key, value> as a "bucket", and try to put balanced number
                        of pods into each bucket.
                        We define a domain as a particular instance of a topology.
                        Also, we define an eligible domain as a domain whose nodes meet the requirements of
                        nodeAffinityPolicy and nodeTaintsPolicy.
                        e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                        And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                        It's a required field.
                      type: string
                    whenUnsatisfiable:
                      description: |-
                        WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                        the spread constraint.
                        - DoNotSchedule (default) tells the scheduler not to schedule it.
                        - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                          but giving higher precedence to topologies that would help reduce the
                          skew.
                        A constraint is considered "Unsatisfiable" for an incoming pod
                        if and only if every possible node assignment for that pod would violate
                        "MaxSkew" on some topology.
                        For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                        labelSelector spread as 3/1/1:
                        | zone1 | zone2 | zone3 |
                        | P P P |   P   |   P   |
                        If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                        to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                        MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                        won't make it *more* imbalanced.
                        It's a required field.
                      type: string
                  required:
                  - maxSkew
                  - topologyKey
                  - whenUnsatisfiable
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              trustedProxies:
                description: |-
                  TrustedProxies are the networks of proxies whose X-Forwarded-* headers are
                  trusted. The default is loopback and private networks, and any proxy whose
                  call has hops of at least 1 or an appended path, as with all shipped files.
                  A list replaces the default, so include the network of the proxies in the
                  cluster.
                items:
                  description: Network is a range of addresses in CIDR notation.
                  maxLength: 64
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - message: 'this is no network: write it as 203.0.113.0/24 or 2001:db8::/32'
                    rule: 'self.matches(''^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])/(3[0-2]|[12]?[0-9])$'')
                      || self.matches(''^([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4})*)?(::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4})*)?)?/(12[0-8]|1[01][0-9]|[1-9]?[0-9])$'')
                      && (self.contains(''::'') ? self.split('':'').filter(group,
                      group.matches(''^[0-9A-Fa-f]'')).size() < 8 : self.split('':'').filter(group,
                      group.matches(''^[0-9A-Fa-f]'')).size() == 8)'
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              unavailableStatus:
                description: |-
                  UnavailableStatus is the HTTP status of a request that is denied because its
                  limit cannot be checked. The default is 503. Set 429 if your callers admit
                  requests after a 5xx. Guests follow this field. A change restarts the
                  enforcers one by one.
                enum:
                - 429
                - 503
                format: int32
                type: integer
            type: object
            x-kubernetes-validations:
            - message: 'serviceName means that you run the enforcers yourself, so
                only allowedNamespaces, domains, gateways, protection, teamSubjects,
                defaults, denialLog and tls.secretName may stand beside it: remove
                serviceName, or the other fields'
              rule: '!has(self.serviceName) || !(has(self.replicas) || has(self.autoscaling)
                || has(self.image) || has(self.imagePullPolicy) || has(self.imagePullSecrets)
                || has(self.resources) || has(self.nodeSelector) || has(self.tolerations)
                || has(self.affinity) || has(self.topologySpreadConstraints) || has(self.priorityClassName)
                || has(self.podLabels) || has(self.podAnnotations) || has(self.serviceMesh)
                || has(self.podSecurityContext) || has(self.securityContext) || has(self.env)
                || has(self.maxKeys) || has(self.trustedProxies) || has(self.unavailableStatus)
                || has(self.drainTime) || has(self.profiling) || has(self.gossipKeyRotation)
                || has(self.allowedClients) || has(self.guests) || has(self.callers)
                || has(self.storage) || (has(self.tls) && (has(self.tls.clientValidation)
                || has(self.tls.mode))))'
            - message: 'replicas and autoscaling exclude each other: remove replicas,
                and set autoscaling.minReplicas and maxReplicas'
              rule: '!(has(self.replicas) && has(self.autoscaling))'
            - message: 'autoscaling compares the used CPU with the requested CPU:
                set resources.requests.cpu, such as 500m, or remove resources'
              rule: '!has(self.autoscaling) || !has(self.resources) || (has(self.resources.requests)
                && ''cpu'' in self.resources.requests) || (has(self.resources.limits)
                && ''cpu'' in self.resources.limits)'
            - message: 'certificateName in callers needs tls.clientValidation, which
                says whose certificates are valid: set it, or use serviceAccount'
              rule: '!has(self.callers) || (has(self.tls) && has(self.tls.clientValidation))
                || !self.callers.exists(c, has(c.certificateName))'
            - fieldPath: .protection
              message: 'the hooks of Gateways have no credentials, so Restricted would
                end their limits: use Baseline with allowedClients, or remove gateways'
              rule: '!has(self.protection) || self.protection != ''Restricted'' ||
                has(oldSelf.protection) && oldSelf.protection == ''Restricted'' ||
                !has(self.gateways) || size(self.gateways) == 0 || !has(oldSelf.gateways)
                || size(oldSelf.gateways) == 0'
            - fieldPath: .tables
              message: 'the rows of tables are in PostgreSQL: set storage.postgres,
                or remove tables'
              rule: '!has(self.tables) || size(self.tables) == 0 || has(self.storage)
                && has(self.storage.postgres)'
          status:
            default:
              observedGeneration: -1
            description: Status is the current state of the pool.
            properties:
              advice:
                description: Advice names settings that work, but are risky. It affects
                  no condition.
                properties:
                  messages:
                    description: Messages say for each of them what can happen, and
                      what to set.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  summary:
                    description: |-
                      Summary has their names, separated by commas: NoStorage, Open and
                      LowCPULimit.
                    type: string
                required:
                - messages
                - summary
                type: object
              conditions:
                description: |-
                  Conditions are Published, Available, Progressing, Scaling, Stalled,
                  CountsStored, GlobalLimitsShared, Protected, RotatingKey, GatewaysProgrammed,
                  Reconciling, Warning and Ready.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              counts:
                description: Counts identifies the counts of the pool. It causes the
                  warning CountsLost.
                properties:
                  id:
                    description: ID is the same for a pool and its backups. It reveals
                      no secret.
                    maxLength: 64
                    type: string
                  lostAt:
                    description: |-
                      LostAt is when quotas were reset. It is present while the pool has the
                      warning CountsLost.
                    format: date-time
                    type: string
                  lostID:
                    description: |-
                      LostID is the ID of the lost counts. The warning ends when they are restored.
                      It is absent if only some counts may be lost.
                    maxLength: 64
                    type: string
                  since:
                    description: Since is the latest time at which an enforcer began
                      to count from zero.
                    format: date-time
                    type: string
                required:
                - id
                - since
                type: object
              document:
                description: Document describes the published document.
                properties:
                  bytes:
                    description: Bytes is the compressed size of the document.
                    format: int64
                    type: integer
                  digest:
                    description: Digest is the SHA-256 of the document, in hexadecimal.
                    type: string
                  policies:
                    description: Policies is the number of policies in the document.
                    format: int32
                    type: integer
                required:
                - bytes
                - digest
                - policies
                type: object
              enforcers:
                description: Enforcers counts the enforcers that run the document.
                properties:
                  programmed:
                    description: Programmed is the number of ready enforcers that
                      run this generation.
                    format: int32
                    type: integer
                  ready:
                    description: |-
                      Ready is the number of enforcers that are ready, or were in their last
                      answer.
                    format: int32
                    type: integer
                  summary:
                    description: |-
                      Summary is "programmed/ready", for kubectl get. If a policy is not accepted,
                      it adds how many enforcers run its last good version.
                    type: string
                required:
                - programmed
                - ready
                - summary
                type: object
              gateways:
                description: Gateways has the state of each entry in spec.gateways.
                items:
                  description: GatewayStatus is the state of an entry in spec.gateways.
                  properties:
                    conditions:
                      description: |-
                        Conditions are Accepted and Programmed. Accepted says whether the pool can
                        serve the Gateway. Programmed says whether its hook is in place.
                      items:
                        description: Condition contains details for one aspect of
                          the current state of this API Resource.
                        properties:
                          lastTransitionTime:
                            description: |-
                              lastTransitionTime is the last time the condition transitioned from one status to another.
                              This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                            format: date-time
                            type: string
                          message:
                            description: |-
                              message is a human readable message indicating details about the transition.
                              This may be an empty string.
                            maxLength: 32768
                            type: string
                          observedGeneration:
                            description: |-
                              observedGeneration represents the .metadata.generation that the condition was set based upon.
                              For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                              with respect to the current state of the instance.
                            format: int64
                            minimum: 0
                            type: integer
                          reason:
                            description: |-
                              reason contains a programmatic identifier indicating the reason for the condition's last transition.
                              Producers of specific condition types may define expected values and meanings for this field,
                              and whether the values are considered a guaranteed API.
                              The value should be a CamelCase string.
                              This field may not be empty.
                            maxLength: 1024
                            minLength: 1
                            pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                            type: string
                          status:
                            description: status of the condition, one of True, False,
                              Unknown.
                            enum:
                            - "True"
                            - "False"
                            - Unknown
                            type: string
                          type:
                            description: type of condition in CamelCase or in foo.example.com/CamelCase.
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required:
                        - lastTransitionTime
                        - message
                        - reason
                        - status
                        - type
                        type: object
                      maxItems: 8
                      type: array
                      x-kubernetes-list-map-keys:
                      - type
                      x-kubernetes-list-type: map
                    name:
                      description: Name of the Gateway.
                      maxLength: 253
                      type: string
                    namespace:
                      description: Namespace of the Gateway.
                      maxLength: 63
                      type: string
                  required:
                  - name
                  - namespace
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                - name
                x-kubernetes-list-type: map
              gossipKeyRotation:
                description: |-
                  GossipKeyRotation is the value of spec.gossipKeyRotation of the last
                  completed rotation.
                maxLength: 63
                type: string
              guests:
                description: |-
                  Guests counts the enforcers outside the pool's pods, such as those inside
                  Envoy. It is absent if the pool has no guests. kubectl sluice members
                  lists them.
                properties:
                  programmed:
                    description: Programmed is the number of ready enforcers that
                      run this generation.
                    format: int32
                    type: integer
                  ready:
                    description: |-
                      Ready is the number of enforcers that are ready, or were in their last
                      answer.
                    format: int32
                    type: integer
                  summary:
                    description: |-
                      Summary is "programmed/ready", for kubectl get. If a policy is not accepted,
                      it adds how many enforcers run its last good version.
                    type: string
                required:
                - programmed
                - ready
                - summary
                type: object
              image:
                description: |-
                  Image is the image of the last complete rollout. It changes when all
                  desired enforcers run a new image and are ready, and the old ones are
                  terminating or gone. To wait for an upgrade, wait for this field and then
                  for Ready. It is absent before the first rollout is complete, and with
                  spec.serviceName.
                type: string
              members:
                description: |-
                  Members is how many enforcers each ready enforcer knows: itself and those
                  that sent a message in the last seconds. It is "3", or "2-3" if they
                  differ. While some enforcers do not reach each other, Ready is False and
                  its message names them.
                maxLength: 32
                type: string
              observedGeneration:
                description: |-
                  ObservedGeneration is the generation of the spec that this status
                  describes. It is -1 before the manager has seen the object, because
                  kstatus considers an object without a status ready.
                format: int64
                type: integer
              postgresPoolName:
                description: |-
                  PostgresPoolName is the name of the pool in its database:
                  spec.storage.postgres.poolName, or its default.
                maxLength: 128
                type: string
              removedQuotas:
                description: |-
                  RemovedQuotas are the latest quotas that have disappeared while clients had
                  used some of them. They cause the warning QuotaRemoved.
                items:
                  description: |-
                    RemovedQuota is a limit with a period of more than a minute that the pool no
                    longer has, or whose period has become much shorter.
                  properties:
                    domain:
                      description: Domain of its policy.
                      maxLength: 317
                      type: string
                    formerly:
                      description: Formerly is the value with which a limit continues
                        its counts.
                      properties:
                        limit:
                          description: Limit is the former name of the limit. The
                            default is its current name.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - message: write the name of a limit without its policy,
                              such as monthly
                            rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                        policy:
                          description: |-
                            Policy is the former name of the policy, without a namespace. The default is
                            its current name.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - message: 'write the name of a policy without a namespace,
                              such as api: counts cannot move between namespaces'
                            rule: self.matches('^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$')
                      type: object
                      x-kubernetes-validations:
                      - message: 'write the former name of the policy, of the limit
                          or of both, such as {limit: monthly}'
                        rule: has(self.policy) || has(self.limit)
                    limit:
                      description: Limit is its last name.
                      maxLength: 63
                      type: string
                    namespace:
                      description: Namespace of its policy.
                      maxLength: 63
                      type: string
                    per:
                      description: Per is its former period, if the limit still exists
                        with a much shorter one.
                      maxLength: 64
                      type: string
                    policy:
                      description: Policy is the last name of its policy.
                      maxLength: 253
                      type: string
                    until:
                      description: Until is when the warning ends.
                      format: date-time
                      type: string
                  required:
                  - domain
                  - formerly
                  - limit
                  - namespace
                  - policy
                  - until
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              service:
                description: Service is the name of the Service that proxies call.
                maxLength: 253
                type: string
              workload:
                description: |-
                  Workload is the state of the Deployment or, with volumes, of the
                  StatefulSet. It is absent with spec.serviceName.
                properties:
                  desired:
                    description: |-
                      Desired is the wanted number of pods. It comes from spec.replicas, the
                      autoscaler or kubectl scale.
                    format: int32
                    type: integer
                  ready:
                    description: Ready is the number of pods that are ready.
                    format: int32
                    type: integer
                  replicas:
                    description: Replicas is the number of pods, without those that
                      are terminating.
                    format: int32
                    type: integer
                  selector:
                    description: Selector selects the pods, in the form of kubectl's
                      option --selector.
                    type: string
                  updated:
                    description: |-
                      Updated is the number of pods that match the current spec. After a change,
                      it is 0 until Kubernetes has counted them again.
                    format: int32
                    type: integer
                required:
                - desired
                - ready
                - replicas
                - selector
                - updated
                type: object
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'the name of a pool has at most 48 characters and no ''.'': it
            becomes part of other names'
          rule: size(self.metadata.name) <= 48 && !self.metadata.name.contains('.')
        - message: 'the name of a pool is not ''enforcers'' and does not end with
            ''-enforcers'': Service sluice-x-enforcers would be of this pool and of
            pool sluice-x; use another word'
          rule: '!self.metadata.name.matches(''(^|-)enforcers$'')'
        - message: 'the name of a pool with spec.storage has at most 42 characters,
            because the names of its pods are longer: remove storage, set storage.postgres,
            or create a pool with a shorter name'
          rule: size(self.metadata.name) <= 42 || !has(self.spec) || !has(self.spec.storage)
            || has(self.spec.storage.postgres)
        - fieldPath: .spec.storage
          message: 'the volumes of running enforcers cannot change: remove storage,
            wait until the pool is Ready, delete the old PersistentVolumeClaims, and
            set the new storage'
          rule: '!has(self.spec) || !has(self.spec.storage) || !has(oldSelf.spec)
            || !has(oldSelf.spec.storage) || has(self.spec.storage.postgres) || has(oldSelf.spec.storage.postgres)
            || self.spec.storage.size == oldSelf.spec.storage.size && (has(self.spec.storage.storageClassName)
            ? has(oldSelf.spec.storage.storageClassName) && self.spec.storage.storageClassName
            == oldSelf.spec.storage.storageClassName : !has(oldSelf.spec.storage.storageClassName))
            || has(oldSelf.status) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c,
            c.reason == ''NoVolumes'')'
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.workload.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.workload.replicas
      status: {}
