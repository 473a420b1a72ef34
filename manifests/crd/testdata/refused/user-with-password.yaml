# a password does not belong in the rules
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBUser
metadata: {name: refused}
spec: {cluster: my, rules: "+get >secret"}
