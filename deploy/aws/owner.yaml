# For the account that owns the route tables, if the nodes run in another one. docs/deploying.md has the steps.
AWSTemplateFormatVersion: "2010-09-09"
Description: Route Arbiter - the role with which the nodes in another account move routes in this one

Parameters:
  Cluster: {Type: String, Description: The name of the cluster. The role may change only what has the tag route-arbiter with this value,
    AllowedPattern: '^[A-Za-z][A-Za-z0-9-]{0,127}$',
    ConstraintDescription: 'must begin with a letter, and have only letters, digits and hyphens'}
  NodeRoles: {Type: CommaDelimitedList, Description: The ARNs of the roles of the nodes. They must exist,
    AllowedPattern: '^arn:[a-z-]+:iam::[0-9]{12}:role/[A-Za-z0-9_+=,.@/-]{1,256}$',
    ConstraintDescription: must be the ARNs of roles}
  ExternalId: {Type: String, Default: "", Description: 'The external id that the nodes must send, if any',
    AllowedPattern: '^([A-Za-z0-9_+=,.@:/-]{2,256})?$',
    ConstraintDescription: 'must have 2 to 256 letters, digits and _+=,.@:/-, or be empty'}
  Addresses: {Type: String, Default: none, AllowedValues: [none, elastic, private],
    Description: 'The kind of address that the nodes move in this account, if any. It needs the tag, and so do the interfaces'}
  RoleName: {Type: String, Default: route-arbiter, Description: The name of the role. Each cluster needs its own}

Conditions:
  HasExternalId: !Not [!Equals [!Ref ExternalId, ""]]
  HasElasticIp: !Equals [!Ref Addresses, elastic]
  HasPrivateAddress: !Equals [!Ref Addresses, private]

Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      RoleName: !Ref RoleName
      # The same as `arbiterd iam-policy --trust`.
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: TrustNodes
            Effect: Allow
            Principal: {AWS: !Ref NodeRoles}
            Action: ["sts:AssumeRole"]
            Condition: !If [HasExternalId, {StringEquals: {"sts:ExternalId": !Ref ExternalId}}, !Ref "AWS::NoValue"]
      Policies:
        - PolicyName: route-arbiter
          # The same as `arbiterd iam-policy --cluster`.
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Look
                Effect: Allow
                Action:
                  - ec2:DescribeRouteTables
                  - ec2:DescribeInstances
                  - ec2:DescribeInstanceStatus
                  - ec2:DescribeNetworkInterfaces
                  - ec2:DescribeVolumes
                  - ec2:DescribeSpotInstanceRequests
                  - !If [HasElasticIp, "ec2:DescribeAddresses", !Ref "AWS::NoValue"]
                Resource: "*"
              - Sid: MoveRoutesAndRestartGateways
                Effect: Allow
                Action:
                  - ec2:DescribeInstanceAttribute
                  - ec2:ReplaceRoute
                  - !If [HasElasticIp, "ec2:AssociateAddress", !Ref "AWS::NoValue"]
                  - !If [HasPrivateAddress, "ec2:AssignPrivateIpAddresses", !Ref "AWS::NoValue"]
                  - ec2:StopInstances
                  - ec2:StartInstances
                Resource: "*"
                Condition: {StringEquals: {"aws:ResourceTag/route-arbiter": !Ref Cluster}}
              - Sid: ClaimRoutes
                Effect: Allow
                Action: ["ec2:CreateTags"]
                Resource: "*"
                Condition:
                  ForAllValues:StringEquals: {"aws:TagKeys": [route-arbiter-owner]}
                  "Null": {"aws:TagKeys": "false"}
                  StringEquals: {"aws:ResourceTag/route-arbiter": !Ref Cluster}

Outputs:
  OwnerRole:
    Description: The ARN of the role. The stack of the nodes must have the same in its parameter OwnerRole
    Value: !GetAtt Role.Arn
