# Two VPN gateways and a witness with Route Arbiter, in an existing VPC. docs/deploying.md has the steps.
#
# Some texts are copies of files. A comment beside each names its file: change the file, and run `scripts/templates --write`.
AWSTemplateFormatVersion: "2010-09-09"
Description: Route Arbiter - two VPN gateways and a witness, which keep the routes to a data centre on a working tunnel

Parameters:
  Vpc: {Type: AWS::EC2::VPC::Id, Description: The VPC with the route tables}
  VpcNetwork: {Type: String, Description: The IPv4 network of the VPC. It must not overlap with DataCentreNetwork,
    AllowedPattern: '^([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}$', ConstraintDescription: 'must be an IPv4 network, such as 172.16.0.0/16'}
  Gateway1Subnet: {Type: AWS::EC2::Subnet::Id, Description: A public subnet for the first gateway}
  Gateway2Subnet: {Type: AWS::EC2::Subnet::Id, Description: A public subnet in another zone for the second gateway}
  WitnessSubnet: {Type: AWS::EC2::Subnet::Id, Description: A public subnet for the witness. Best in a third zone}
  RouteTable1: {Type: String, Description: The route table of the private subnets that prefer the first gateway,
    AllowedPattern: '^rtb-[0-9a-f]+$', ConstraintDescription: 'must be the id of a route table, such as rtb-468f5222'}
  RouteTable2: {Type: String, Default: "",
    Description: The route table of the private subnets that prefer the second gateway. Empty if there is only one table,
    AllowedPattern: '^(rtb-[0-9a-f]+)?$', ConstraintDescription: 'must be the id of a route table, such as rtb-4b8f522f, or empty'}
  Subnets1: {Type: String, Default: "",
    Description: 'The networks of the subnets that use RouteTable1, with commas between them. Their answers then come back the same way',
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}(,([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2})*)?$',
    ConstraintDescription: 'must be IPv4 networks without spaces, such as 172.16.3.0/24,172.16.6.0/24, or empty'}
  Subnets2: {Type: String, Default: "",
    Description: 'The same for RouteTable2. Without them, a stateful firewall of the data centre drops their answers',
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}(,([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2})*)?$',
    ConstraintDescription: 'must be IPv4 networks without spaces, such as 172.16.4.0/24,172.16.7.0/24, or empty'}
  ActiveTunnel: {Type: String, Default: both, AllowedValues: [both, tunnel-1, tunnel-2],
    Description: 'The tunnel that all subnets prefer. With both, each route table prefers its own gateway. Only with two tunnels'}
  Routes: {Type: String, Default: "", AllowedValues: ["", later, create, existing],
    Description: 'The routes to DataCentreNetwork. Begin with later, and take create when the tunnels are up. Or existing, for static ones'}
  OwnerRole: {Type: String, Default: "",
    Description: 'If the route tables belong to another account, the ARN of the role there. Their owner creates it after this stack',
    AllowedPattern: '^(arn:[a-z-]+:iam::[0-9]{12}:role/[A-Za-z0-9_+=,.@/-]{1,256})?$',
    ConstraintDescription: 'must be the ARN of a role, or empty'}
  ExternalId: {Type: String, Default: "", Description: 'The external id that OwnerRole asks for, if any',
    AllowedPattern: '^([A-Za-z0-9_+=,.@:/-]{2,256})?$',
    ConstraintDescription: 'must have 2 to 256 letters, digits and _+=,.@:/-, or be empty'}
  DataCentreNetwork: {Type: String, Description: The IPv4 network of the data centre,
    AllowedPattern: '^([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}$', ConstraintDescription: 'must be an IPv4 network, such as 10.10.0.0/16'}
  Router1: {Type: String, Description: The public address of the router at the far end of the first tunnel,
    AllowedPattern: '^([0-9]{1,3}\.){3}[0-9]{1,3}$', ConstraintDescription: 'must be an IPv4 address, such as 52.50.130.77'}
  Router2: {Type: String, Default: "",
    Description: 'The same for the second tunnel. It can be the same router. If empty, the gateways share one tunnel and one address',
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3})?$', ConstraintDescription: 'must be an IPv4 address, such as 52.50.130.77, or empty'}
  Inside1: {Type: String, Default: 169.254.100,
    Description: 'The addresses in the first tunnel without their last number, which is 1 for the router and 2 for the gateway',
    AllowedPattern: '^([0-9]{1,3}\.){2}[0-9]{1,3}$', ConstraintDescription: 'must be three numbers, such as 169.254.100'}
  Inside2: {Type: String, Default: 169.254.200, Description: The same for the second tunnel,
    AllowedPattern: '^([0-9]{1,3}\.){2}[0-9]{1,3}$', ConstraintDescription: 'must be three numbers, such as 169.254.200'}
  LegacyRouters: {Type: String, Default: "false", AllowedValues: ["false", "true"],
    Description: Whether the routers know only IKEv1 with weak algorithms}
  Detours: {Type: String, Default: "true", AllowedValues: ["true", "false"],
    Description: Whether a gateway sends its packets through the other one at once while its own tunnel fails. Only with two tunnels}
  Bfd: {Type: String, Default: "true", AllowedValues: ["true", "false"],
    Description: Whether the gateways offer BFD to the routers. A router without it loses nothing by that. Only with two tunnels}
  Asn: {Type: String, Default: "", Description: 'For BGP with the routers: the AS number of the gateways. Only with two tunnels',
    AllowedPattern: '^([1-9][0-9]{0,9})?$', ConstraintDescription: 'must be a number, such as 64512, or empty'}
  PeerAsn: {Type: String, Default: "", Description: 'For BGP: the AS number of the routers',
    AllowedPattern: '^([1-9][0-9]{0,9})?$', ConstraintDescription: 'must be a number, such as 65000, or empty'}
  PeerNeighbors: {Type: String, Default: ",",
    Description: 'For BGP with two routers: the neighbour of each within the site. It is the other router, or a core router',
    AllowedPattern: '^(,|[0-9.]{7,15},[0-9.]{7,15})$', ConstraintDescription: 'must be two addresses, such as 10.10.1.2,10.10.1.1'}
  DataCentreHost: {Type: String, Default: "",
    Description: 'A host in DataCentreNetwork that answers pings. The witness then checks the whole way there and back. Needs ProbeNetwork',
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3})?$', ConstraintDescription: 'must be an IPv4 address, such as 10.10.3.10, or empty'}
  ProbeNetwork: {Type: String, Default: "",
    Description: 'For DataCentreHost: a free /28 in VpcNetwork. It becomes a subnet with RouteTable1, from which the witness pings',
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3}/28)?$', ConstraintDescription: 'must be a network such as 172.16.255.0/28, or empty'}
  SpokeNetwork1: {Type: String, Default: "", Description: 'A further network that uses the tunnels, such as a VPC behind a transit gateway',
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2})?$',
    ConstraintDescription: 'must be an IPv4 network, such as 172.17.0.0/16, or empty'}
  SpokeNetwork2: {Type: String, Default: "", Description: A second one,
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2})?$',
    ConstraintDescription: 'must be an IPv4 network, such as 172.17.0.0/16, or empty'}
  SpokeNetwork3: {Type: String, Default: "", Description: 'A third one. For more, name a network that contains several',
    AllowedPattern: '^(([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2})?$',
    ConstraintDescription: 'must be an IPv4 network, such as 172.17.0.0/16, or empty'}
  Package: {Type: String, Description: The address of the .deb or .rpm of Route Arbiter,
    AllowedPattern: '^(https|s3)://[A-Za-z0-9._~:/?=&%+@-]+$',
    ConstraintDescription: 'must begin with https:// or s3://, and have no spaces'}
  PackageSha256: {Type: String, Description: 'The SHA-256 of the package, as sha256sum prints it',
    AllowedPattern: '^[0-9a-f]{64}$', ConstraintDescription: 'must have 64 digits from 0 to f, in lower case'}
  Image: {Type: String, Default: /aws/service/debian/release/12/latest/amd64,
    Description: The SSM parameter with the id of the image. In China the default stands for Amazon Linux 2023}
  RootDevice: {Type: String, Default: /dev/xvda,
    Description: 'The root device of the image, as its RootDeviceName. Ubuntu has /dev/sda1',
    AllowedPattern: '^/dev/[a-z0-9]+$', ConstraintDescription: 'must be the name of a device, such as /dev/xvda'}
  Alarms: {Type: String, Default: "", Description: 'The e-mail address or the ARN of the SNS topic that gets the alarms',
    AllowedPattern: '^([^ @:]+@[^ @:]+|arn:[a-z-]+:sns:[a-z0-9-]+:[0-9]{12}:[A-Za-z0-9_-]+)?$',
    ConstraintDescription: 'must be an e-mail address, the ARN of a topic, or empty'}
  Mirror: {Type: String, Default: "", Description: 'A mirror with the folders debian and debian-security, or ubuntu. Empty for that of the image',
    AllowedPattern: '^(https?://[A-Za-z0-9._~:/%-]+)?$',
    ConstraintDescription: 'must begin with http:// or https://, or be empty'}
  VolumeKey: {Type: String, Default: "",
    Description: The ARN of your own KMS key for the volumes. Necessary if it is the default key of the account. Empty for the key of AWS,
    AllowedPattern: '^(arn:[a-z-]+:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]+)?$',
    ConstraintDescription: 'must be the ARN of a key, and not of an alias, or empty'}
  GatewayType: {Type: String, Default: t3.small,
    Description: The instance type of the gateways. It limits their bandwidth. A change restarts both at once - change the next two instead}
  Gateway1Type: {Type: String, Default: "", Description: The instance type of the first gateway. Empty for GatewayType}
  Gateway2Type: {Type: String, Default: "", Description: The instance type of the second gateway. Empty for GatewayType}
  WitnessType: {Type: String, Default: t3.micro, Description: The instance type of the witness}
  OperatorNetwork: {Type: String, Description: The IPv4 network from which people use arbiterctl and SSH,
    AllowedPattern: '^([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}$',
    ConstraintDescription: 'must be an IPv4 network, such as 198.51.100.7/32'}
  KeyName: {Type: String, Default: "", Description: An EC2 key pair for SSH. Without one nobody can log in}
  WaitForNodes: {Type: String, Default: "true", AllowedValues: ["true", "false"],
    Description: Leave this to arbiter-stack. With false a stack goes on whose first boots have failed}
  Gateway1Launch: {Type: String, Default: "1",
    Description: 'Leave this to arbiter-stack renew. The version of the launch template for the first gateway, or none for no instance',
    AllowedPattern: '^([1-9][0-9]*|none)$', ConstraintDescription: 'must be a number, or none'}
  Gateway2Launch: {Type: String, Default: "1", Description: The same for the second gateway,
    AllowedPattern: '^([1-9][0-9]*|none)$', ConstraintDescription: 'must be a number, or none'}
  WitnessLaunch: {Type: String, Default: "1", Description: The same for the witness,
    AllowedPattern: '^([1-9][0-9]*|none)$', ConstraintDescription: 'must be a number, or none'}
  Zones: {Type: String, Default: ",,",
    Description: 'Leave this to arbiter-stack renew. The zones of the three nodes, which the stack otherwise learns from their instances',
    AllowedPattern: '^(,,|[a-z0-9-]+,[a-z0-9-]+,[a-z0-9-]+)$', ConstraintDescription: 'must be three zones with commas between them'}

Rules:
  Subnets:
    Assertions:
      - Assert: !And
          - !Equals [{"Fn::ValueOf": [Gateway1Subnet, VpcId]}, !Ref Vpc]
          - !Equals [{"Fn::ValueOf": [Gateway2Subnet, VpcId]}, !Ref Vpc]
          - !Equals [{"Fn::ValueOf": [WitnessSubnet, VpcId]}, !Ref Vpc]
        AssertDescription: A subnet is not in the VPC
      - Assert: !Not [!Equals [{"Fn::ValueOf": [Gateway1Subnet, AvailabilityZone]}, {"Fn::ValueOf": [Gateway2Subnet, AvailabilityZone]}]]
        AssertDescription: Both gateways are in the same availability zone
  Networks:
    Assertions:
      - Assert: !Not [!Equals [!Ref VpcNetwork, !Ref DataCentreNetwork]]
        AssertDescription: VpcNetwork and DataCentreNetwork are the same
      - Assert: !Not [!Equals [!Ref RouteTable1, !Ref RouteTable2]]
        AssertDescription: RouteTable1 and RouteTable2 are the same. Leave RouteTable2 empty if there is only one
  Bgp:
    Assertions:
      - Assert: !Or
          - !And [!Equals [!Ref Asn, ""], !Equals [!Ref PeerAsn, ""]]
          - !Not [!Or [!Equals [!Ref Asn, ""], !Equals [!Ref PeerAsn, ""], !Equals [!Ref Asn, !Ref PeerAsn], !Equals [!Ref Router2, ""]]]
        AssertDescription: BGP needs Asn, a different PeerAsn, and Router2
  Owner:
    Assertions:
      - Assert: !Or [!Equals [!Ref OwnerRole, ""], !Not [!Equals [!Ref Routes, create]]]
        AssertDescription: OwnerRole does not work with Routes=create. Only the owner of the tables can create routes
      - Assert: !Or [!Equals [!Ref ExternalId, ""], !Not [!Equals [!Ref OwnerRole, ""]]]
        AssertDescription: ExternalId needs OwnerRole
  WholeWay:
    Assertions:
      - Assert: !Or [!Equals [!Ref DataCentreHost, ""], !Not [!Equals [!Ref ProbeNetwork, ""]]]
        AssertDescription: DataCentreHost needs ProbeNetwork
      - Assert: !Or [!Equals [!Ref DataCentreHost, ""], !Equals [!Ref OwnerRole, ""]]
        AssertDescription: DataCentreHost does not work with OwnerRole. Only the owner of the VPC can create a subnet
  Instances:
    Assertions:
      - Assert: !Or
          - !Not [!Equals [!Ref Zones, ",,"]]
          - !Not [!Or [!Equals [!Ref Gateway1Launch, none], !Equals [!Ref Gateway2Launch, none], !Equals [!Ref WitnessLaunch, none]]]
        AssertDescription: A node without an instance needs Zones

Conditions:
  WaitsForNodes: !Equals [!Ref WaitForNodes, "true"]
  HasGateway1: !Not [!Equals [!Ref Gateway1Launch, none]]
  HasGateway2: !Not [!Equals [!Ref Gateway2Launch, none]]
  HasWitness: !Not [!Equals [!Ref WitnessLaunch, none]]
  AsksInstances: !And [!Equals [!Ref Zones, ",,"], !Condition HasGateway1, !Condition HasGateway2, !Condition HasWitness]
  OneTunnel: !Equals [!Ref Router2, ""]
  HasOwner: !Not [!Equals [!Ref OwnerRole, ""]]
  HasExternalId: !Not [!Equals [!Ref ExternalId, ""]]
  HasTable2: !Not [!Equals [!Ref RouteTable2, ""]]
  HasSubnets1: !Not [!Equals [!Ref Subnets1, ""]]
  HasSubnets2: !Not [!Equals [!Ref Subnets2, ""]]
  HasActiveTunnel: !And [!Not [!Equals [!Ref ActiveTunnel, both]], !Not [!Condition OneTunnel]]
  RoutesUnnamed: !Equals [!Ref Routes, ""]
  CreatesRoute1: !Equals [!Ref Routes, create]
  CreatesRoute2: !And [!Condition HasTable2, !Condition CreatesRoute1]
  HasDetours: !And [!Equals [!Ref Detours, "true"], !Not [!Condition OneTunnel]]
  HasBfd: !And [!Equals [!Ref Bfd, "true"], !Not [!Condition OneTunnel]]
  HasBgp: !Not [!Equals [!Ref Asn, ""]]
  HasNeighbors: !Not [!Equals [!Ref PeerNeighbors, ","]]
  HasHost: !Not [!Equals [!Ref DataCentreHost, ""]]
  WitnessProbes: !And [!Condition HasHost, !Condition HasWitness]
  HasSpoke1: !Not [!Equals [!Ref SpokeNetwork1, ""]]
  HasSpoke2: !Not [!Equals [!Ref SpokeNetwork2, ""]]
  HasSpoke3: !Not [!Equals [!Ref SpokeNetwork3, ""]]
  HasKey: !Not [!Equals [!Ref KeyName, ""]]
  HasVolumeKey: !Not [!Equals [!Ref VolumeKey, ""]]
  HasType1: !Not [!Equals [!Ref Gateway1Type, ""]]
  HasType2: !Not [!Equals [!Ref Gateway2Type, ""]]
  HasBucket: !Equals [!Select [0, !Split [":", !Ref Package]], s3]
  HasAlarms: !Not [!Equals [!Ref Alarms, ""]]
  SendsMail: !And [!Condition HasAlarms, !Not [!Equals [!Select [0, !Split [":", !Ref Alarms]], arn]]]
  # Debian publishes no parameter in China.
  LacksDebian: !And [!Equals [!Ref AWS::Partition, aws-cn], !Equals [!Ref Image, /aws/service/debian/release/12/latest/amd64]]

Resources:
  # What a node may do: the same as `arbiterd iam-policy` prints for this cluster.
  NodePolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: Look
            Effect: Allow
            Action: [ec2:DescribeRouteTables, ec2:DescribeInstances, ec2:DescribeInstanceStatus, ec2:DescribeNetworkInterfaces,
              ec2:DescribeVolumes, ec2:DescribeSpotInstanceRequests, !If [OneTunnel, ec2:DescribeAddresses, !Ref AWS::NoValue]]
            Resource: "*"
          - Sid: MoveRoutesAndRestartGateways
            Effect: Allow
            Action: !If
              - OneTunnel
              - [ec2:DescribeInstanceAttribute, ec2:ReplaceRoute, ec2:AssociateAddress, ec2:StopInstances, ec2:StartInstances]
              - [ec2:DescribeInstanceAttribute, ec2:ReplaceRoute, ec2:StopInstances, ec2:StartInstances]
            Resource: "*"
            Condition: {StringEquals: {aws:ResourceTag/route-arbiter: !Ref AWS::StackName}}
          - !If [HasOwner, {Sid: UseOtherAccounts, Effect: Allow, Action: [sts:AssumeRole], Resource: [!Ref OwnerRole]}, !Ref AWS::NoValue]
          - !If
            - HasAlarms
            - {Sid: SendNotifications, Effect: Allow, Action: [sns:Publish], Resource: [!If [SendsMail, !Ref Topic, !Ref Alarms]]}
            - !Ref AWS::NoValue
  Topic: {Type: AWS::SNS::Topic, Condition: SendsMail, Properties: {Subscription: [{Protocol: email, Endpoint: !Ref Alarms}]}}
  # EC2 refuses to start an instance for a node that may not use the key of its volume.
  VolumeKeyPolicy:
    Type: AWS::IAM::Policy
    Condition: HasVolumeKey
    Properties:
      PolicyName: keys-of-volumes
      Roles: [!Ref Gateway1Role, !Ref Gateway2Role, !Ref WitnessRole]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: kms:CreateGrant
            Resource: !Ref VolumeKey
            Condition: {Bool: {kms:GrantIsForAWSResource: "true"}}
  # What the first boot of every node needs. Each role adds the node's own secrets.
  BootPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: ssm:GetParameter
            Resource:
              - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/cluster.toml
              - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/ca.crt
              - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/viewer-boot.*
              - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/*.public
          - {Effect: Allow, Action: [logs:CreateLogStream, logs:PutLogEvents], Resource: !GetAtt Log.Arn}
          - !If
            - HasBucket
            - Effect: Allow
              Action: s3:GetObject
              Resource: !Sub ["arn:${AWS::Partition}:s3:::${Object}", {Object: !Select [1, !Split ["://", !Ref Package]]}]
            - !Ref AWS::NoValue
  Log:
    Type: AWS::Logs::LogGroup
    Properties: {LogGroupName: !Sub "/route-arbiter/${AWS::StackName}", RetentionInDays: 30}

  NodeGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: Nodes of Route Arbiter, and the people who operate them
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: tcp, FromPort: 7400, ToPort: 7400, CidrIp: !Ref OperatorNetwork, Description: arbiterctl}
        - {IpProtocol: icmp, FromPort: 3, ToPort: 4, CidrIp: 0.0.0.0/0, Description: path MTU discovery}
  PeopleReachNodes:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasKey
    Properties: {GroupId: !Ref NodeGroup, CidrIp: !Ref OperatorNetwork, IpProtocol: tcp, FromPort: 22, ToPort: 22}
  NodesReachNodes:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      {GroupId: !Ref NodeGroup, SourceSecurityGroupId: !Ref NodeGroup, IpProtocol: tcp, FromPort: 7400, ToPort: 7400}
  NodesPingNodes:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      {GroupId: !Ref NodeGroup, SourceSecurityGroupId: !Ref NodeGroup, IpProtocol: icmp, FromPort: 8, ToPort: -1}
  Gateway1Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: The tunnel, and the traffic that the gateway forwards
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: "-1", CidrIp: !Ref VpcNetwork, Description: from the VPC to the data centre}
        - !If [HasSpoke1, {IpProtocol: "-1", CidrIp: !Ref SpokeNetwork1, Description: from a spoke}, !Ref AWS::NoValue]
        - !If [HasSpoke2, {IpProtocol: "-1", CidrIp: !Ref SpokeNetwork2, Description: from a spoke}, !Ref AWS::NoValue]
        - !If [HasSpoke3, {IpProtocol: "-1", CidrIp: !Ref SpokeNetwork3, Description: from a spoke}, !Ref AWS::NoValue]
        - {IpProtocol: udp, FromPort: 500, ToPort: 500, CidrIp: !Sub "${Router1}/32", Description: IKE}
        - {IpProtocol: udp, FromPort: 4500, ToPort: 4500, CidrIp: !Sub "${Router1}/32", Description: IKE and ESP in UDP}
        - {IpProtocol: "50", CidrIp: !Sub "${Router1}/32", Description: ESP}
  Gateway2Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: The tunnel, and the traffic that the gateway forwards
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: "-1", CidrIp: !Ref VpcNetwork, Description: from the VPC to the data centre}
        - !If [HasSpoke1, {IpProtocol: "-1", CidrIp: !Ref SpokeNetwork1, Description: from a spoke}, !Ref AWS::NoValue]
        - !If [HasSpoke2, {IpProtocol: "-1", CidrIp: !Ref SpokeNetwork2, Description: from a spoke}, !Ref AWS::NoValue]
        - !If [HasSpoke3, {IpProtocol: "-1", CidrIp: !Ref SpokeNetwork3, Description: from a spoke}, !Ref AWS::NoValue]
        - {IpProtocol: udp, FromPort: 500, ToPort: 500,
          CidrIp: !If [OneTunnel, !Sub "${Router1}/32", !Sub "${Router2}/32"], Description: IKE}
        - {IpProtocol: udp, FromPort: 4500, ToPort: 4500,
          CidrIp: !If [OneTunnel, !Sub "${Router1}/32", !Sub "${Router2}/32"], Description: IKE and ESP in UDP}
        - {IpProtocol: "50",
          CidrIp: !If [OneTunnel, !Sub "${Router1}/32", !Sub "${Router2}/32"], Description: ESP}

  # Only the cluster associates it. A tag of each gateway's interface names it, so CloudFormation deletes the gateways and their interfaces
  # first. Otherwise the cluster could associate it again while CloudFormation tries to release it.
  SharedAddress:
    Type: AWS::EC2::EIP
    Condition: OneTunnel
    Properties: {Domain: vpc, Tags: [{Key: route-arbiter, Value: !Ref AWS::StackName}]}

  # Each instance keeps its version of this template, so a newer image replaces none. CloudFormation could not do that anyway: it creates
  # the new instance first, while the old one still has the interface. arbiter-stack renew takes two updates for it.
  Launch:
    Type: AWS::EC2::LaunchTemplate
    Properties:
      # An update that drops the parameter must make a new version: see NameTheParameterRoutes.
      VersionDescription: !If [RoutesUnnamed, without Routes, with Routes]
      LaunchTemplateData:
        ImageId: !Sub
          - "{{resolve:ssm:${Name}}}"
          - Name: !If [LacksDebian, /aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64, !Ref Image]
        KeyName: !If [HasKey, !Ref KeyName, !Ref AWS::NoValue]
        MetadataOptions: {HttpTokens: required, HttpPutResponseHopLimit: 1}
        BlockDeviceMappings:
          # With another name than the image has, EC2 would add a second volume.
          - DeviceName: !Ref RootDevice
            Ebs: {Encrypted: true, VolumeType: gp3, KmsKeyId: !If [HasVolumeKey, !Ref VolumeKey, !Ref AWS::NoValue]}
        UserData:
          Fn::Base64:
            Fn::Join:
              - ""
              - - !Sub |
                  #!/bin/bash
                  STACK='${AWS::StackName}' REGION='${AWS::Region}' LOG_GROUP='${Log}'
                  PACKAGE='${Package}'
                  PACKAGE_SHA256='${PackageSha256}'
                  MIRROR='${Mirror}'
                  TABLES='${RouteTable1} ${RouteTable2}'
                  TRIAL=''
                  SIGNAL_URL='${Signal}'
                - | # user-data.sh
                  set -euo pipefail
                  log=/var/log/route-arbiter-boot.log
                  umask 077
                  work=$(mktemp -d)
                  trap 'rm -rf "$work"' EXIT
                  export DEBIAN_FRONTEND=noninteractive AWS_REGION=$REGION AWS_DEFAULT_REGION=$REGION AWS_PAGER='' PATH=$PATH:/snap/bin

                  apt=(apt-get -qy -o DPkg::Lock::Timeout=300 -o Acquire::Retries=5)

                  refuse() { echo "error: $1"; exit 1; }

                  use_resolver_of_vpc() {
                      if systemctl --quiet is-active systemd-resolved; then
                          printf '[Resolve]\nDNS=169.254.169.253\n' | install -D -m 644 /dev/stdin /etc/systemd/resolved.conf.d/vpc.conf
                          systemctl restart systemd-resolved
                      fi
                  }

                  use_mirror() {
                      local from="deb ${MIRROR%/}/$ID" suite=$VERSION_CODENAME
                      case $ID in
                          debian) printf '%s main\n' "$from $suite" "$from-security $suite-security" ;;
                          ubuntu) printf '%s main universe\n' "$from $suite"{,-updates,-security} ;;
                      esac | install -m 644 /dev/stdin /etc/apt/sources.list
                      rm -f "/etc/apt/sources.list.d/$ID.sources"
                  }

                  update_lists() {
                      local until=$((SECONDS + ${PATIENCE_S:-300}))
                      until LC_ALL=C "${apt[@]}" update >"$work/update" 2>&1 || ! grep -q 'Could not get lock' "$work/update"; do
                          [[ $SECONDS -lt $until ]] || refuse "$(<"$work/update")"
                          sleep 5
                      done
                      cat "$work/update"
                  }

                  tools_deb() {
                      echo "== reading the lists of packages"
                      [[ -z $MIRROR ]] || use_mirror
                      update_lists
                      echo "== installing tools from ${MIRROR:-the mirror of the image}"
                      case $VERSION_ID in
                          22.04) "${apt[@]}" install awscli ca-certificates curl python3-tomli ;;
                          24.04) command -v aws || snap install aws-cli --classic ;;
                          *) "${apt[@]}" install awscli ca-certificates curl ;;
                      esac
                  }

                  tools_rpm() {
                      echo "== installing tools from Amazon Linux"
                      dnf -y install python3.11 spal-release
                  }

                  install_deb() {
                      local architecture
                      architecture=$(dpkg-deb --field "$1" Architecture) || refuse "$PRETTY_NAME needs the .deb"
                      [[ $architecture == "$(dpkg --print-architecture)" ]] ||
                          refuse "it is for $architecture, but this instance is $(dpkg --print-architecture)"
                      echo "== installing $PACKAGE"
                      chmod a+rX "$work" "$1"
                      "${apt[@]}" install "$1"
                  }

                  install_rpm() {
                      rpm -qp "$1" 2>/dev/null || refuse "$PRETTY_NAME needs the .rpm"
                      echo "== installing $PACKAGE"
                      dnf -y install "$1"
                  }

                  install_and_boot() {
                      local kind file sum
                      echo "== checking the image"
                      use_resolver_of_vpc
                      . /etc/os-release
                      case $ID-${VERSION_ID:-} in
                          debian-1[2-9] | ubuntu-2[2468].04) kind=deb ;;
                          amzn-2023) kind=rpm ;;
                          *) refuse "this is $PRETTY_NAME. Take Debian from 12, Ubuntu LTS from 22.04, or Amazon Linux 2023" ;;
                      esac
                      "tools_$kind"

                      echo "== downloading $PACKAGE"
                      file=$work/route-arbiter.$kind
                      case $PACKAGE in
                          s3://*) aws s3 cp --no-progress "$PACKAGE" "$file" ;;
                          *) curl -sS --fail --location --retry 5 --output "$file" "$PACKAGE" ;;
                      esac
                      echo "== checking $PACKAGE"
                      sum=$(sha256sum "$file" | cut -d ' ' -f 1)
                      [[ $sum == "$PACKAGE_SHA256" ]] || refuse "its SHA-256 is $sum, not $PACKAGE_SHA256"
                      "install_$kind" "$file"

                      cd /usr/share/route-arbiter
                      if [[ -z $TRIAL ]]; then
                          ./boot.sh "$STACK" "$REGION" $TABLES
                      elif [[ -e secrets.bash ]]; then
                          ./boot.sh "$STACK" "$REGION" --trial
                      else
                          arbiterd --version
                      fi
                  }

                  [[ -z $TRIAL ]] || { SIGNAL_URL=; systemd-run --quiet --on-active=1h systemctl poweroff; }
                  status=SUCCESS
                  install_and_boot >>"$log" 2>&1 </dev/null &
                  wait $! || status=FAILURE
                  node=$(sed -n 's/^ARBITER_NODE=//p' /etc/arbiter/node.env 2>/dev/null || hostname)
                  python3 - "$log" "$status" "$node" "$work" <<'PYTHON'
                  import json, re, sys, time
                  log, status, node, work = sys.argv[1:]
                  lines = [line.strip()[:1000] for line in open(log, errors="replace") if line.strip()]
                  begin = max(number for number, line in enumerate(lines) if line.startswith("== "))
                  said = lines[begin + 1:] or ["no output"]
                  text = said[-1]
                  if status == "FAILURE":
                      why = next((line for line in said if re.search(r"Depends:|^E: |\b[Ee]rror\b", line)), text)
                      text = f"{node} failed while {lines[begin][3:]}: {why}"
                  lines.append(json.dumps({"Status": status, "Reason": text, "UniqueId": node, "Data": text}))
                  open(f"{work}/signal", "w").write(lines[-1])
                  events = [{"timestamp": int(time.time() * 1000), "message": line} for line in lines[-900:]]
                  json.dump(events, open(f"{work}/events", "w"))
                  PYTHON
                  exec >>"$log" 2>&1
                  [[ -z $SIGNAL_URL ]] || curl -sS --fail --retry 5 -X PUT -H 'Content-Type:' --data-binary "@$work/signal" "$SIGNAL_URL" || true
                  stream=${TRIAL:-boot-$node-$(date +%s)}
                  aws logs create-log-stream --log-group-name "$LOG_GROUP" --log-stream-name "$stream"
                  aws logs put-log-events --log-group-name "$LOG_GROUP" --log-stream-name "$stream" --log-events "file://$work/events"
  Gateway1Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Action: sts:AssumeRole, Principal: {Service: !Sub "ec2.${AWS::URLSuffix}"}}]
      ManagedPolicyArns: [!Ref NodePolicy, !Ref BootPolicy]
      Policies:
        - PolicyName: first-boot
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: [ssm:GetParameter, ssm:PutParameter]
                Resource:
                  - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/node-1.*
                  - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/tunnel-1.psk
  Gateway1Profile: {Type: AWS::IAM::InstanceProfile, Properties: {Roles: [!Ref Gateway1Role]}}
  Gateway1Interface:
    Type: AWS::EC2::NetworkInterface
    Properties:
      SubnetId: !Ref Gateway1Subnet
      GroupSet: [!Ref NodeGroup, !Ref Gateway1Group]
      SourceDestCheck: false
      SecondaryPrivateIpAddressCount: !If [OneTunnel, 1, !Ref AWS::NoValue]
      Tags: !If
        - OneTunnel
        - [{Key: route-arbiter, Value: !Ref AWS::StackName}, {Key: shared-address, Value: !Ref SharedAddress}]
        - !Ref AWS::NoValue
  Gateway1Address: {Type: AWS::EC2::EIP, Properties: {Domain: vpc}}
  Gateway1AddressOfInterface:
    Type: AWS::EC2::EIPAssociation
    Properties: {AllocationId: !GetAtt Gateway1Address.AllocationId, NetworkInterfaceId: !Ref Gateway1Interface}
  Gateway1:
    Type: AWS::EC2::Instance
    Condition: HasGateway1
    # The first boot needs the internet.
    DependsOn: Gateway1AddressOfInterface
    Properties:
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: !Ref Gateway1Launch}
      InstanceType: !If [HasType1, !Ref Gateway1Type, !Ref GatewayType]
      IamInstanceProfile: !Ref Gateway1Profile
      NetworkInterfaces: [{DeviceIndex: "0", NetworkInterfaceId: !Ref Gateway1Interface}]
      Tags:
        - {Key: Name, Value: !Sub "${AWS::StackName} gateway-1"}
        - {Key: route-arbiter, Value: !Ref AWS::StackName}

  Gateway2Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Action: sts:AssumeRole, Principal: {Service: !Sub "ec2.${AWS::URLSuffix}"}}]
      ManagedPolicyArns: [!Ref NodePolicy, !Ref BootPolicy]
      Policies:
        - PolicyName: first-boot
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: [ssm:GetParameter, ssm:PutParameter]
                Resource:
                  - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/node-2.*
                  - !Sub
                    - arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/${Tunnel}.psk
                    - Tunnel: !If [OneTunnel, tunnel-1, tunnel-2]
  Gateway2Profile: {Type: AWS::IAM::InstanceProfile, Properties: {Roles: [!Ref Gateway2Role]}}
  Gateway2Interface:
    Type: AWS::EC2::NetworkInterface
    Properties:
      SubnetId: !Ref Gateway2Subnet
      GroupSet: [!Ref NodeGroup, !Ref Gateway2Group]
      SourceDestCheck: false
      SecondaryPrivateIpAddressCount: !If [OneTunnel, 1, !Ref AWS::NoValue]
      Tags: !If
        - OneTunnel
        - [{Key: route-arbiter, Value: !Ref AWS::StackName}, {Key: shared-address, Value: !Ref SharedAddress}]
        - !Ref AWS::NoValue
  Gateway2Address: {Type: AWS::EC2::EIP, Properties: {Domain: vpc}}
  Gateway2AddressOfInterface:
    Type: AWS::EC2::EIPAssociation
    Properties: {AllocationId: !GetAtt Gateway2Address.AllocationId, NetworkInterfaceId: !Ref Gateway2Interface}
  Gateway2:
    Type: AWS::EC2::Instance
    Condition: HasGateway2
    # The first boot needs the internet.
    DependsOn: Gateway2AddressOfInterface
    Properties:
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: !Ref Gateway2Launch}
      InstanceType: !If [HasType2, !Ref Gateway2Type, !Ref GatewayType]
      IamInstanceProfile: !Ref Gateway2Profile
      NetworkInterfaces: [{DeviceIndex: "0", NetworkInterfaceId: !Ref Gateway2Interface}]
      Tags:
        - {Key: Name, Value: !Sub "${AWS::StackName} gateway-2"}
        - {Key: route-arbiter, Value: !Ref AWS::StackName}

  WitnessRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Action: sts:AssumeRole, Principal: {Service: !Sub "ec2.${AWS::URLSuffix}"}}]
      ManagedPolicyArns: [!Ref NodePolicy, !Ref BootPolicy]
      Policies:
        - PolicyName: first-boot
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: [ssm:GetParameter, ssm:PutParameter]
                Resource:
                  - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/node-3.*
                  - !Sub arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/route-arbiter/${AWS::StackName}/admin.*
              # The witness tags the tables, so that all nodes may change them.
              - Effect: Allow
                Action: ec2:CreateTags
                Resource:
                  - !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:route-table/${RouteTable1}
                  - !Sub arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:route-table/${RouteTable2}
                Condition:
                  StringEquals: {aws:RequestTag/route-arbiter: !Ref AWS::StackName}
                  ForAllValues:StringEquals: {aws:TagKeys: [route-arbiter]}
  WitnessProfile: {Type: AWS::IAM::InstanceProfile, Properties: {Roles: [!Ref WitnessRole]}}
  WitnessInterface:
    Type: AWS::EC2::NetworkInterface
    Properties: {SubnetId: !Ref WitnessSubnet, GroupSet: [!Ref NodeGroup], SourceDestCheck: true}
  WitnessAddress: {Type: AWS::EC2::EIP, Properties: {Domain: vpc}}
  WitnessAddressOfInterface:
    Type: AWS::EC2::EIPAssociation
    Properties: {AllocationId: !GetAtt WitnessAddress.AllocationId, NetworkInterfaceId: !Ref WitnessInterface}
  Witness:
    Type: AWS::EC2::Instance
    Condition: HasWitness
    # The first boot needs the internet.
    DependsOn: WitnessAddressOfInterface
    Properties:
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: !Ref WitnessLaunch}
      InstanceType: !Ref WitnessType
      IamInstanceProfile: !Ref WitnessProfile
      NetworkInterfaces: [{DeviceIndex: "0", NetworkInterfaceId: !Ref WitnessInterface}]
      Tags:
        - {Key: Name, Value: !Sub "${AWS::StackName} witness"}
        - {Key: route-arbiter, Value: !Ref AWS::StackName}

  # A second interface of the witness. Its pings take the route table of the private subnets, and its own traffic does not.
  ProbeSubnet:
    Type: AWS::EC2::Subnet
    Condition: HasHost
    # The rule WholeWay refuses the empty default.
    Metadata: {cfn-lint: {config: {ignore_checks: [W1030]}}}
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: !Ref ProbeNetwork
      AvailabilityZone: !If [AsksInstances, !GetAtt Witness.AvailabilityZone, !Select [2, !Split [",", !Ref Zones]]]
  ProbeSubnetTable:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Condition: HasHost
    Properties: {SubnetId: !Ref ProbeSubnet, RouteTableId: !Ref RouteTable1}
  ProbeInterface:
    Type: AWS::EC2::NetworkInterface
    Condition: HasHost
    Properties: {SubnetId: !Ref ProbeSubnet, GroupSet: [!Ref NodeGroup], SourceDestCheck: true}
  ProbeInterfaceOfWitness:
    Type: AWS::EC2::NetworkInterfaceAttachment
    Condition: WitnessProbes
    Properties: {InstanceId: !Ref Witness, NetworkInterfaceId: !Ref ProbeInterface, DeviceIndex: "1", DeleteOnTermination: false}

  # Released templates had the defaults `create` and `later`, and no template can know which one a stack has. So an update that does not
  # name Routes fails here, before anything is deleted. Only a new stack has the first version of Launch.
  NameTheParameterRoutes:
    Type: AWS::SSM::Parameter
    Condition: RoutesUnnamed
    Properties:
      Name: !Sub /route-arbiter/${AWS::StackName}/routes-unnamed
      Type: String
      Value: !GetAtt Launch.LatestVersionNumber
      AllowedPattern: ^1$|this update must name the parameter Routes - create keeps the routes of the stack
  # After a failover, CloudFormation leaves these routes where they are. It deletes them with the stack.
  ToDataCentre1:
    Type: AWS::EC2::Route
    Condition: CreatesRoute1
    Properties: {RouteTableId: !Ref RouteTable1, DestinationCidrBlock: !Ref DataCentreNetwork, NetworkInterfaceId: !Ref Gateway1Interface}
  ToDataCentre2:
    Type: AWS::EC2::Route
    Condition: CreatesRoute2
    Properties:
      RouteTableId: !Ref RouteTable2
      DestinationCidrBlock: !Ref DataCentreNetwork
      NetworkInterfaceId: !If [OneTunnel, !Ref Gateway1Interface, !Ref Gateway2Interface]

  # It has the zones of the instances, so it can't be part of their user data. They wait for it.
  Configuration:
    Type: AWS::SSM::Parameter
    Properties:
      Name: !Sub /route-arbiter/${AWS::StackName}/cluster.toml
      Type: String
      # The standard tier is free, and takes 4 KiB. Only the longest names of roles need more.
      Tier: Intelligent-Tiering
      Value: !Sub
        - | # cluster.toml.in
          # The configuration of all nodes. /etc/arbiter/cluster.example.toml explains every key.
          version = 1

          [cluster]
          name = "${Stack}"
          mode = "observe"${Active}

          [tls]
          ca = "ca.crt"
          certificate = "node.crt"
          key = "node.key"

          [[node]]
          id = 1
          name = "gateway-1"
          zone = "${Zone1}"
          address = "${Address1}:7400"

          [[node]]
          id = 2
          name = "gateway-2"
          zone = "${Zone2}"
          address = "${Address2}:7400"

          [[node]]
          id = 3
          name = "witness"
          zone = "${Zone3}"
          address = "${Address3}:7400"
          #if-known interface = "${Interface3}"
          #if-known remediate = true

          [[gateway]]
          name = "gateway-1"
          node = "gateway-1"
          zone = "${Zone1}"
          interface = "${Interface1}"

          [[gateway]]
          name = "gateway-2"
          node = "gateway-2"
          zone = "${Zone2}"
          interface = "${Interface2}"

          [[path]]
          name = "tunnel-1"
          gateway = "gateway-1"

          [[path]]
          name = "tunnel-2"
          gateway = "gateway-2"

          [[probe]]
          name = "tunnel-1"
          path = "tunnel-1"
          target = "${Inside1}.1"

          [[probe]]
          name = "tunnel-2"
          path = "tunnel-2"
          target = "${Probed2}.1"

          [[probe]]
          name = "forwarding-1"
          path = "tunnel-1"
          target = "${Inside1}.1"
          kind = "forwarding"

          [[probe]]
          name = "forwarding-2"
          path = "tunnel-2"
          target = "${Probed2}.1"
          kind = "forwarding"

          [[probe]]
          name = "gateway-1"
          gateway = "gateway-1"
          target = "${Address1}"

          [[probe]]
          name = "gateway-2"
          gateway = "gateway-2"
          target = "${Address2}"

          #if-known [[probe]]
          #if-known name = "witness"
          #if-known gateway = "witness"
          #if-known target = "${Address3}"

          [[route]]
          name = "private-1"
          table = "${RouteTable1}"
          destination = "${DataCentreNetwork}"
          paths = ["tunnel-1", "tunnel-2"]${Subnets}${Role}
          ${Route2}
          [[tunnel]]
          path = "tunnel-1"
          public = "${Public1}"
          inside = "${Inside1}.2/30"
          networks = ["${VpcNetwork}"${Spokes}]
          peer = "${Router1}"
          peer_inside = "${Inside1}.1"
          peer_networks = ["${DataCentreNetwork}"]
          secret = "tunnel-1.psk"
          legacy = ${LegacyRouters}${Neighbor}

          ${AddressOrTunnel2}
          ${Sessions}${WholeWay}${Receiver}${Bgp}${Forwarded}${Detour}
        - Stack: !Ref AWS::StackName
          Active: !If [HasActiveTunnel, !Sub "\nactive_tunnel = \"${ActiveTunnel}\"", ""]
          Subnets: !If
            - HasSubnets1
            - !Sub
              - "\nsubnets = [\"${List}\"${Probe}]"
              - List: !Join ['", "', !Split [",", !Ref Subnets1]]
                Probe: !If [HasHost, !Sub ', "${ProbeNetwork}"', ""]
            - ""
          Bgp: !If [HasBgp, !Sub "\n[bgp]\nasn = ${Asn}\npeer_asn = ${PeerAsn}\n", ""]
          Neighbor: !If
            - HasNeighbors
            - !Sub ["\npeer_neighbors = [\"${Address}\"]", {Address: !Select [0, !Split [",", !Ref PeerNeighbors]]}]
            - ""
          Forwarded: !If
            - OneTunnel
            - ""
            - !Sub ["\n#if-known [forwarded_probes]${Hosts}\n", {Hosts: !If [HasHost, !Sub "\n#if-known hosts = [\"${DataCentreHost}\"]", ""]}]
          Detour: !If [HasDetours, "\n[detour]", ""]
          Zone1: !If [AsksInstances, !GetAtt Gateway1.AvailabilityZone, !Select [0, !Split [",", !Ref Zones]]]
          Zone2: !If [AsksInstances, !GetAtt Gateway2.AvailabilityZone, !Select [1, !Split [",", !Ref Zones]]]
          Zone3: !If [AsksInstances, !GetAtt Witness.AvailabilityZone, !Select [2, !Split [",", !Ref Zones]]]
          Address1: !GetAtt Gateway1Interface.PrimaryPrivateIpAddress
          Address2: !GetAtt Gateway2Interface.PrimaryPrivateIpAddress
          Address3: !GetAtt WitnessInterface.PrimaryPrivateIpAddress
          Interface1: !Ref Gateway1Interface
          Interface2: !Ref Gateway2Interface
          Interface3: !Ref WitnessInterface
          Public1: !If [OneTunnel, !Ref SharedAddress, !Ref Gateway1Address]
          Probed2: !If [OneTunnel, !Ref Inside1, !Ref Inside2]
          Role: !If
            - HasExternalId
            - !Sub "\nrole = \"${OwnerRole}\"\nexternal_id = \"${ExternalId}\""
            - !If [HasOwner, !Sub "\nrole = \"${OwnerRole}\"", ""]
          Spokes: !Join
            - ""
            - - !If [HasSpoke1, !Sub ', "${SpokeNetwork1}"', ""]
              - !If [HasSpoke2, !Sub ', "${SpokeNetwork2}"', ""]
              - !If [HasSpoke3, !Sub ', "${SpokeNetwork3}"', ""]
          Route2: !If
            - HasTable2
            - !Sub
              - | # route-2.toml.in
                [[route]]
                name = "private-2"
                table = "${RouteTable2}"
                destination = "${DataCentreNetwork}"
                paths = ${Paths}${Subnets}${Role}
              - Paths: !If [OneTunnel, '["tunnel-1", "tunnel-2"]', '["tunnel-2", "tunnel-1"]']
                Subnets: !If
                  - HasSubnets2
                  - !Sub ["\nsubnets = [\"${List}\"]", {List: !Join ['", "', !Split [",", !Ref Subnets2]]}]
                  - ""
                Role: !If
                  - HasExternalId
                  - !Sub "\nrole = \"${OwnerRole}\"\nexternal_id = \"${ExternalId}\""
                  - !If [HasOwner, !Sub "\nrole = \"${OwnerRole}\"", ""]
            - ""
          Sessions: !If
            - HasBfd
            - !Sub
              - | # bfd.toml.in
                [[probe]]
                name = "bfd-1"
                path = "tunnel-1"
                kind = "bfd"
                target = "${Inside1}.1"
                source = "${Inside1}.2"

                [[probe]]
                name = "bfd-2"
                path = "tunnel-2"
                kind = "bfd"
                target = "${Inside2}.1"
                source = "${Inside2}.2"
              - {Inside1: !Ref Inside1, Inside2: !Ref Inside2}
            - ""
          WholeWay: !If
            - HasHost
            - !Sub
              - | # whole-way.toml.in
                [[probe]]
                name = "whole-way"
                route = "private-1"
                target = "${DataCentreHost}"
                source = "${Source}"
              - Source: !GetAtt ProbeInterface.PrimaryPrivateIpAddress
            - ""
          Receiver: !If
            - HasAlarms
            - !Sub
              - | # alarms.toml.in
                [[notify]]
                name = "alarms"
                kind = "sns"
                topic = "${Arn}"
              - Arn: !If [SendsMail, !Ref Topic, !Ref Alarms]
            - ""
          AddressOrTunnel2: !If
            - OneTunnel
            - !Sub
              - |- # address.toml.in
                [[address]]
                name = "public"
                elastic_ip = "${Allocation}"
                paths = ["tunnel-1", "tunnel-2"]
                associate_with = ["${Secondary1}", "${Secondary2}"]
                connection = "site"
              - Allocation: !GetAtt SharedAddress.AllocationId
                Secondary1: !Select [0, !GetAtt Gateway1Interface.SecondaryPrivateIpAddresses]
                Secondary2: !Select [0, !GetAtt Gateway2Interface.SecondaryPrivateIpAddresses]
            - !Sub
              - |- # tunnel-2.toml.in
                [[tunnel]]
                path = "tunnel-2"
                public = "${Public2}"
                inside = "${Inside2}.2/30"
                networks = ["${VpcNetwork}"${Spokes}]
                peer = "${Router2}"
                peer_inside = "${Inside2}.1"
                peer_networks = ["${DataCentreNetwork}"]
                if_id = 2
                secret = "tunnel-2.psk"
                legacy = ${LegacyRouters}${Neighbor}
              - Public2: !Ref Gateway2Address
                Neighbor: !If
                  - HasNeighbors
                  - !Sub ["\npeer_neighbors = [\"${Address}\"]", {Address: !Select [1, !Split [",", !Ref PeerNeighbors]]}]
                  - ""
                Spokes: !Join
                  - ""
                  - - !If [HasSpoke1, !Sub ', "${SpokeNetwork1}"', ""]
                    - !If [HasSpoke2, !Sub ', "${SpokeNetwork2}"', ""]
                    - !If [HasSpoke3, !Sub ', "${SpokeNetwork3}"', ""]

  Signal: {Type: AWS::CloudFormation::WaitConditionHandle}
  # Each node reports that `arbiterctl doctor` finds nothing critical, or why its boot has failed.
  Ready:
    Type: AWS::CloudFormation::WaitCondition
    Condition: WaitsForNodes
    # That comes after the instances. They can't be named here, because they have conditions.
    DependsOn: Configuration
    Properties: {Handle: !Ref Signal, Count: 3, Timeout: "900"}

Outputs:
  Endpoint:
    Description: The nodes, as ARBITER_ENDPOINT for arbiterctl
    Value: !Sub ${Gateway1Address}:7400,${Gateway2Address}:7400,${WitnessAddress}:7400
  TunnelAddress:
    Condition: OneTunnel
    Description: The public address that the gateways share, for the router
    Value: !Ref SharedAddress
  NodeRoles:
    Condition: HasOwner
    Description: The roles of the nodes, which OwnerRole must trust
    Value: !Sub ${Gateway1Role.Arn},${Gateway2Role.Arn},${WitnessRole.Arn}
  RouteTarget:
    Condition: HasOwner
    Description: The interface of the first gateway, for the routes that the owner of the tables creates
    Value: !Ref Gateway1Interface
  AlarmTopic: {Condition: SendsMail, Description: The topic that sends the e-mails, Value: !Ref Topic}
  Findings:
    Condition: WaitsForNodes
    Description: What arbiterctl doctor found on each node at the end of the first boot
    Value: !GetAtt Ready.Data
