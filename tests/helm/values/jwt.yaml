auth:
  jwt:
    keys: https://localhost/certs
    caSecret: company-ca
    audience: mqtt
    clientIdClaim: device
    groupsClaim: realm_access.roles
